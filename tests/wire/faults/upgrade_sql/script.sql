-- A script; it runs as a processor.
CREATE STREAM e (shop VARCHAR, price DECIMAL(8,2), day TIMESTAMP);
CREATE TABLE scripted AS SELECT day, price * 2 AS twice, COUNT(*) AS n FROM e GROUP BY day, price * 2;
