-- Schema of the `stock` database.
CREATE TABLE stock (article text PRIMARY KEY, pieces integer NOT NULL);
CREATE TABLE reservations (
  number bigint GENERATED ALWAYS AS IDENTITY, article text NOT NULL, pieces integer NOT NULL
);
INSERT INTO stock VALUES ('A-1', 4);

-- Reserve the pieces if enough are in stock. Always returns the number of pieces left.
CREATE FUNCTION reserve(wanted text, number_of integer) RETURNS TABLE (reservation bigint, "left" integer)
LANGUAGE plpgsql AS $$
BEGIN
  UPDATE stock SET pieces = pieces - number_of WHERE article = wanted AND pieces >= number_of;
  IF FOUND THEN
    INSERT INTO reservations (article, pieces) VALUES (wanted, number_of) RETURNING number INTO reservation;
  END IF;
  SELECT coalesce(sum(pieces), 0) INTO "left" FROM stock WHERE article = wanted;
  RETURN NEXT;
END $$;
