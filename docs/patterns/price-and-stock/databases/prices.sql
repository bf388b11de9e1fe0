-- Schema of the `prices` database.
CREATE TABLE prices (article text PRIMARY KEY, price numeric(12, 2) NOT NULL, currency text NOT NULL);
INSERT INTO prices VALUES ('A-1', 9.50, 'EUR'), ('A-2', 120.00, 'EUR');
