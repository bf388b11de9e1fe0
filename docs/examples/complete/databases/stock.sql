-- Schema of the `stock` database.
CREATE TABLE reserved (number TEXT NOT NULL, article TEXT NOT NULL, pieces INTEGER NOT NULL);
