CREATE STREAM e (id BIGINT, shop VARCHAR, price DECIMAL(8,2), day TIMESTAMP, at TIMESTAMP, tags ARRAY<VARCHAR>,
    place STRUCT<x BIGINT, y BIGINT>, counts MAP<VARCHAR, BIGINT>, ratio DOUBLE);
CREATE STREAM f (k INT KEY, id BIGINT, note VARCHAR) WITH (key_format = 'KAFKA', replicas = 3);
CREATE TABLE shops (id VARCHAR PRIMARY KEY, city VARCHAR);

CREATE TABLE sums AS SELECT shop, SUM(price), SUM(price * price) AS squares, AVG(price) AS mean, MAX(price * 2) AS top,
    MIN(price + id) AS low, SUM(price * 1.5) AS more, COUNT(DISTINCT price + 1) AS prices FROM e GROUP BY shop;
CREATE TABLE by_price AS SELECT price + 1 AS p, ROUND(price, 0) AS r, COUNT(*) AS n FROM e GROUP BY price + 1, ROUND(price, 0);
CREATE TABLE by_day AS SELECT day, COUNT(*) AS n, MAX(day) AS last FROM e GROUP BY day;
CREATE TABLE by_place AS SELECT place, counts, COUNT(*) AS n FROM e GROUP BY place, counts;
CREATE TABLE lists AS SELECT shop, COLLECT_LIST(id % 5) AS ids, COLLECT_SET(id % 3) AS kinds, TOPK(price, 2) AS top,
    FIRST(id) AS first, LAST(id) AS last, LATEST_BY_OFFSET(id) AS latest, MAX(ratio) AS ratio FROM e GROUP BY shop;
CREATE TABLE by_key AS SELECT k, COUNT(*) AS n FROM f GROUP BY k;
CREATE TABLE cities AS SELECT city, COUNT(*) AS n, MAX(id) AS last FROM shops GROUP BY city;
CREATE TABLE sessions WITH (grace = '1 minute') AS SELECT window_start, window_end, shop, COUNT(*) AS n
    FROM TABLE(SESSION(TABLE e PARTITION BY shop, DESCRIPTOR(_ts), INTERVAL '10' SECOND))
    GROUP BY window_start, window_end, shop;
CREATE TABLE minutes AS SELECT shop, COUNT(*) AS n FROM e WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY shop EMIT FINAL;
CREATE TABLE dearest WITH (grace = '1 minute') AS SELECT rank, id, price FROM (
    SELECT window_start, id, price, ROW_NUMBER() OVER (PARTITION BY window_start ORDER BY price * 2 DESC, id) AS rank
    FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(_ts), INTERVAL '1' MINUTE))) WHERE rank <= 2;
CREATE STREAM pairs AS SELECT e.id, f.note FROM e JOIN f WITHIN 1 HOUR ON e.id = f.id;
CREATE STREAM copies WITH (timestamp = 'at') AS SELECT id, UPPER(shop), price * price, day, at, tags FROM e;
CREATE STREAM merged (id BIGINT, total DECIMAL(18,2));
INSERT INTO merged SELECT id, price + price AS total FROM e;
