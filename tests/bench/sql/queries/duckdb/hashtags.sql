-- The ten most frequent hashtags.
SELECT LOWER(word) AS tag, COUNT(*) AS n
FROM (
  SELECT UNNEST(REGEXP_EXTRACT_ALL(text, '#[0-9A-Za-z_]+')) AS word
  FROM READ_JSON(?, format = 'newline_delimited', columns = {text: 'VARCHAR'})
)
GROUP BY tag
ORDER BY n DESC, tag
LIMIT 10
