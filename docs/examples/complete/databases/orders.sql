-- Schema of the `orders` database.
CREATE TABLE orders (number TEXT PRIMARY KEY, partner TEXT NOT NULL, total TEXT NOT NULL, lines TEXT NOT NULL);
CREATE TABLE answers (id INTEGER PRIMARY KEY, number TEXT NOT NULL, answer TEXT NOT NULL);
