/** Apart from the lexer, because the console's editor needs them in the browser. */

/** These are names only in quotes. All other keywords can also be names. */
export const RESERVED_WORDS: ReadonlySet<string> = new Set(
  `AND AS BETWEEN BY CASE CAST CREATE DESCRIBE DISTINCT DROP ELSE END EXISTS FALSE FROM FULL GROUP HAVING IN INNER INSERT INTO IS JOIN
   LEFT LIKE LIMIT NOT NULL ON OR OUTER RIGHT SELECT THEN TRUE VALUES WHEN WHERE WINDOW WITH WITHIN`.split(
    /\s+/,
  ),
)
