import { describe, expect, it } from 'vitest'
import { SqlError } from '../../../src/services/sql/errors.ts'
import { RowBudget } from '../../../src/services/sql/expressions/budget.ts'
import { compile } from '../../../src/services/sql/expressions/compiler.ts'
import { FunctionLibrary } from '../../../src/services/sql/functions/library.ts'
import { Cursor } from '../../../src/services/sql/syntax/cursor.ts'
import { parseExpression } from '../../../src/services/sql/syntax/expression-parser.ts'
import { jsonWriter } from '../../../src/services/sql/types/json-writers.ts'
import { printType } from '../../../src/services/sql/types/sql-types.ts'

const functions = new FunctionLibrary()
const compiled = (sql: string, report?) =>
  compile(parseExpression(new Cursor(sql)), { columns: [], budget: new RowBudget(), functions, report })

function evaluate(sql: string): string {
  const { type, evaluate: run } = compiled(sql, () => {})
  return jsonWriter(type, 'text')(run([]))
}

/** Each line is an expression and its result as JSON. */
const table = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => line.split(' ==> '))

const OPERATORS = table(`
1 + 2 * 3 - -4 ==> 11
TRY(2147483647 + 1) ==> null
TRY(9223372036854775807 + 1) ==> null
9007199254740992 + 1 ==> 9007199254740993
-7 / 2 ==> -3
-7 % 2 ==> -1
0.1 + 0.2 ==> 0.3
1.10 * 2 ==> 2.20
2.0 / 3 ==> 0.666666666667
TRY(1e0 / 0) ==> null
'a' + 'b' || 'c' ==> "abc"
1.0 = 1 AND 2 > 1e0 AND 'a' < 'b' ==> true
CAST(NULL AS INT) = 1 ==> false
CAST(NULL AS INT) IS DISTINCT FROM 1 ==> true
CAST(NULL AS BOOLEAN) OR FALSE ==> null
3 NOT BETWEEN 1 AND 2 ==> true
2 BETWEEN 1 AND 2.5 AND 1 + 1 BETWEEN 2 AND 2 ==> true
2 IN (1.5, '2') ==> true
'a%b' LIKE 'a!%_' ESCAPE '!' ==> true
'a.b' LIKE '%.c' ==> false
CASE 2 WHEN 1 THEN 'one' WHEN 2 THEN 'two' END ==> "two"
CASE WHEN FALSE THEN 1 END ==> null
ARRAY[1, 2, 3][-1] ==> 3
ARRAY[1][0] ==> null
MAP('a' := 1, 'b' := 2.5)['a'] ==> 1.0
STRUCT(a := STRUCT(b := 1))->a->b ==> 1
ARRAY[STRUCT(a := 1)] = ARRAY[STRUCT(a := 1.0)] ==> true
CAST(2.5 AS DECIMAL(1, 0)) ==> 3
CAST(-2.9e0 AS INT) ==> -2
CAST(1e7 AS STRING) ==> "1.0E7"
CAST(ARRAY['1', NULL] AS ARRAY<BIGINT>) ==> [1,null]
CAST('2026-02-03T04:05:06.7+01:00' AS TIMESTAMP) ==> "2026-02-03T03:05:06.700"
CAST('2026-02' AS DATE) < '2026-02-02' ==> true
`)

const FUNCTIONS = table(String.raw`
ABS(-1.50) ==> 1.50
ARRAY[ACOS(1), ASIN(0), ATAN(0), ATAN2(0, 1), SIN(0), SINH(0), TAN(0), TANH(0), LN(1)] ==> [0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0,0.0]
ARRAY[COS(0), COSH(0), EXP(0), ROUND(COT(PI() / 4), 9)] ==> [1.0,1.0,1.0,1.0]
ARRAY[CBRT(27), SQRT(16), POWER(2, 10), LOG(2, 8), DEGREES(RADIANS(180))] ==> [3.0,4.0,1024.0,3.0,180.0]
ARRAY[CEIL(-1.5), FLOOR(-1.5), ROUND(-1.5), ROUND(9.5), TRUNC(-1.9)] ==> [-1.0,-2.0,-1.0,10.0,-1.0]
ROUND(1.005e0, 2) ==> 1.01
ROUND(1.5, -300000000) ==> 0.0
TO_BYTES(RPAD('', 900000, ' ') || '!', 'base64') ==> null
SIGN(-0.1) ==> -1
RANDOM() BETWEEN 0 AND 1 ==> true
ROUND(GEO_DISTANCE(48.8566, 2.3522, 51.5074, -0.1278)) ==> 344
ARRAY[GREATEST(1, NULL, 3), LEAST(2, 1)] ==> [3,1]
ARRAY_CONCAT(ARRAY[1], NULL) ==> [1]
ARRAY_CONTAINS(ARRAY[1.0], 1) ==> true
ARRAY_DISTINCT(ARRAY[2, 1, 2]) ==> [2,1]
ARRAY_EXCEPT(ARRAY[1, 2, 1], ARRAY[2]) ==> [1]
ARRAY_INTERSECT(ARRAY[1, 2], ARRAY[2, 3]) ==> [2]
ARRAY_UNION(ARRAY[1, 2], ARRAY[2, 3]) ==> [1,2,3]
ARRAY_JOIN(ARRAY[1, NULL], '|') ==> "1|null"
ARRAY[ARRAY_LENGTH(ARRAY[5]), ARRAY_MAX(ARRAY[1, NULL, 2]), ARRAY_MIN(ARRAY[4, 3])] ==> [1,2,3]
ARRAY_REMOVE(ARRAY[1, NULL, 1], 1) ==> [null]
ARRAY_SORT(ARRAY[1, NULL, 10, 9], 'DESC') ==> [10,9,1,null]
GENERATE_SERIES(5, 1, -2) ==> [5,3,1]
GENERATE_SERIES(1, 2000000000) ==> null
SLICE(ARRAY[1, 2, 3], 2, NULL) ==> [2,3]
ENTRIES(AS_MAP(ARRAY['b', 'a'], ARRAY[1]), TRUE) ==> [{"K":"a","V":null},{"K":"b","V":1}]
MAP_KEYS(MAP('__proto__' := 1)) ==> ["__proto__"]
MAP_VALUES(MAP_UNION(MAP('a' := 1), MAP('a' := 2))) ==> [2]
FILTER(MAP('a' := 1, 'b' := 2), (k, v) => v > 1) ==> {"b":2}
TRANSFORM(ARRAY[1, 2], x => REDUCE(ARRAY[10, 20], x, (s, y) => s + x * y)) ==> [31,62]
ARRAY[AS_VALUE(1), COALESCE(NULL, 2), IFNULL(NULL, 3), NULLIF(4, 4), TRY(1 / 0)] ==> [1,2,3,null,null]
CHR(128512) || CHR('\u004b') ==> "😀K"
CONCAT('a', NULL) || CONCAT_WS('-', 'b', NULL, 'c') ==> "ab-c"
ELT(FIELD('b', 'a', 'b'), 'x', 'y') ==> "y"
ENCODE('4869', 'hex', 'base64') ==> "SGk="
FROM_BYTES(SUBSTRING(TO_BYTES('aéb', 'utf8'), 2, 2), 'hex') ==> "C3A9"
INT_FROM_BYTES(TO_BYTES('01000000', 'hex'), 'LITTLE_ENDIAN') ==> 1
BIGINT_FROM_BYTES(TO_BYTES('7fffffffffffffff', 'hex')) ==> 9223372036854775807
DOUBLE_FROM_BYTES(TO_BYTES('3ff8000000000000', 'hex')) ==> 1.5
INITCAP('éCOLE du') || LCASE('A') || UCASE('b') || TRIM(' c ') ==> "École DuaBc"
ARRAY[INSTR('abab', 'ab', 2), INSTR('abab', 'ab', -1, 2), LEN('abc')] ==> [3,1,3]
LPAD('7', 3, '0') || RPAD('abc', 2, '.') ==> "007ab"
MASK('Ab 1', '*', NULL) ==> "*b-n"
ARRAY[MASK_LEFT('abc', 1), MASK_RIGHT('abc', 1), MASK_KEEP_LEFT('abc', 1), MASK_KEEP_RIGHT('abc', 1)] ==> ["xbc","abx","axx","xxc"]
MD5('') ==> "d41d8cd98f00b204e9800998ecf8427e"
REPLACE('a.a', '.', '$&') ==> "a$&a"
SPLIT(',a,', ',') ==> ["","a",""]
SPLIT_TO_MAP('a=1;b;a=2', ';', '=') ==> {"a":"2"}
LEN(UUID()) ==> 36
REGEXP_EXTRACT('(?i)A(\d)', 'xa1a2', 1) ==> "1"
REGEXP_EXTRACT_ALL('\d', 'a1b2') ==> ["1","2"]
REGEXP_REPLACE('ab', '(a)(b)', '$2$1') ==> "ba"
REGEXP_SPLIT_TO_ARRAY('a1b22', '\d+') ==> ["a","b",""]
REGEXP_EXTRACT('(a+)+b', RPAD('a', 5000, 'a')) ==> null
EXTRACTJSONFIELD('{"a": [{"b": 1.10}]}', '$.a[0].b') ==> "1.10"
EXTRACTJSONFIELD('{}', '$.constructor') ==> null
ARRAY[IS_JSON_STRING('{'), JSON_ARRAY_CONTAINS('[1, "2"]', 2)] ==> [false,false]
JSON_ARRAY_LENGTH(JSON_CONCAT('[1]', '{}')) ==> 2
JSON_ITEMS('["a", 9007199254740993]') ==> ["\"a\"","9007199254740993"]
JSON_KEYS('{"a": 1}') ==> ["a"]
JSON_RECORDS('{"a": [1]}') ==> {"a":"[1]"}
TO_JSON_STRING(STRUCT(d := FROM_DAYS(1))) ==> "{\"D\":\"1970-01-02\"}"
CONVERT_TZ(FROM_UNIXTIME(0), 'UTC', 'Asia/Kolkata') ==> "1970-01-01T05:30:00.000"
DATESUB(HOURS, 1, DATEADD(DAYS, 2, FROM_DAYS(0))) ==> "1970-01-02"
TIMESUB(MINUTES, 2, TIMEADD(SECONDS, 1, PARSE_TIME('00:01', 'HH:mm'))) ==> "23:59:01"
UNIX_TIMESTAMP(TIMESTAMPSUB(MILLISECONDS, 1, TIMESTAMPADD(DAYS, 1, FROM_UNIXTIME(0)))) ==> 86399999
FORMAT_TIMESTAMP(FROM_UNIXTIME(1783000000123), 'EEE, d MMM yy h:mm a ''at'' SSSS z XXX', 'America/New_York') ==> "Thu, 2 Jul 26 9:46 AM at 1230 EDT -04:00"
PARSE_TIMESTAMP('2026-03-29 02:30', 'yyyy-MM-dd HH:mm[:ss]', 'Europe/Berlin') ==> "2026-03-29T01:30:00.000"
PARSE_TIMESTAMP('2026-10-25 02:30', 'yyyy-MM-dd HH:mm', 'Europe/Berlin') ==> "2026-10-25T00:30:00.000"
COALESCE(PARSE_DATE('3 feb 2026', 'yyyyMMdd'), PARSE_DATE('3 feb 2026', 'd MMM yyyy')) ==> "2026-02-03"
PARSE_DATE('2026-13-01', 'yyyy-MM-dd') ==> null
FORMAT_DATE(FROM_DAYS(32), 'D/Q') || FORMAT_TIME('13:05', ' k:m') ==> "33/1 13:5"
DATETOSTRING(STRINGTODATE('19700203', 'yyyyMMdd'), 'MM') || TIMESTAMPTOSTRING(STRINGTOTIMESTAMP('01', 'HH'), ' H') ==> "02 1"
UNIX_DATE(FROM_DAYS(7)) ==> 7
URL_DECODE_PARAM(URL_ENCODE_PARAM('a b&é')) || URL_ENCODE_PARAM(' /') ==> "a b&é+%2F"
ARRAY[URL_EXTRACT_PROTOCOL('ftp://h'), URL_EXTRACT_HOST('x://u@[::1]:2/'), URL_EXTRACT_PATH('/a%20b?c'), URL_EXTRACT_QUERY('?a=1#f'), URL_EXTRACT_FRAGMENT('#f')] ==> ["ftp","[::1]","/a b","a=1","f"]
URL_EXTRACT_PARAMETER('x://h?a=1&b=%3D', 'b') || CAST(URL_EXTRACT_PORT('http://h:80') AS STRING) ==> "=80"
`)

describe('SQL expressions', () => {
  it.each([...OPERATORS, ...FUNCTIONS])('%s is %s', (sql, result) => expect(evaluate(sql)).toBe(result))

  it('has a case for every scalar function', () => {
    const called = new Set(FUNCTIONS.flatMap(([sql]) => sql.match(/\w+(?=\()/g) ?? []))
    expect(functions.all.filter(({ kind, name }) => kind === 'SCALAR' && !called.has(name))).toEqual([])
  })

  it.each(
    table(`
12.345 + 0.5 ==> DECIMAL(6, 3)
1.5 * 2 ==> DECIMAL(13, 1)
1 + 5000000000 ==> BIGINT
ARRAY[1, 2.5] ==> ARRAY<DECIMAL(11, 1)>
`),
  )('%s has the type %s', (sql, type) => expect(printType(compiled(sql).type)).toBe(type))

  it.each(
    table(`
1 + 'a' ==> There is no operator INTEGER + STRING
1 = NULL ==> Use IS NULL
ARRAY[1] < ARRAY[2] ==> Cannot compare
ARRAY[1, 'x'] ==> the values before it are INTEGER
LEN(1) ==> does not accept (INTEGER). It takes (text STRING) or (text BYTES).
NOPE() ==> There is no function NOPE
SUM(1) ==> with GROUP BY
STRUCT(a := 1)->b ==> has no field B
FILTER(ARRAY[1], x => x) ==> must return BOOLEAN
CAST(TRUE AS INT) ==> Cannot cast BOOLEAN to INTEGER
`),
  )('refuses %s', (sql, message) => {
    expect(() => compiled(sql)).toThrow(SqlError)
    expect(() => compiled(sql)).toThrow(message)
  })

  it.each(['1 / 0', "CAST('x' AS INT)", 'CAST(100 AS DECIMAL(2, 0))', "CAST('2026-02-30' AS DATE)"])(
    '%s fails for its row',
    (sql) => {
      const { evaluate: run } = compiled(sql)
      expect(() => run([])).toThrow(expect.objectContaining({ name: 'EvaluationError' }))
    },
  )
})
