/** Boundaries of operators, casts and functions, and what each refuses. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { RowBudget } from '../../../src/services/sql/expressions/budget.ts'
import { compile } from '../../../src/services/sql/expressions/compiler.ts'
import { FunctionLibrary } from '../../../src/services/sql/functions/library.ts'
import { loadFunctions } from '../../../src/services/sql/functions/user-defined.ts'
import { Cursor } from '../../../src/services/sql/syntax/cursor.ts'
import { parseExpression } from '../../../src/services/sql/syntax/expression-parser.ts'
import { jsonWriter } from '../../../src/services/sql/types/json-writers.ts'
import { printType } from '../../../src/services/sql/types/sql-types.ts'
import { testDirectory } from '../../support/test-directory.ts'

const world = {
  clock: { wallMs: () => 86_400_001 },
  random: { below: (limit) => limit / 2, bytes: (size) => Buffer.alloc(size, 255) },
}
const builtIn = new FunctionLibrary([], world)

/** The result as JSON, then its type after `::` if that is expected, or `!` and the part of the error that is expected. */
function outcomeOf(sql, expected, functions) {
  try {
    const { type, evaluate } = compile(parseExpression(new Cursor(sql)), {
      columns: [],
      budget: new RowBudget(),
      functions,
    })
    return (
      jsonWriter(type, 'text')(evaluate([])) +
      (expected.includes(' :: ') ? ` :: ${printType(type).replaceAll('`', '')}` : '')
    )
  } catch (error) {
    return expected.startsWith('! ') && error.message.includes(expected.slice(2))
      ? expected
      : `! ${error.message}`
  }
}

function check(table, functions = builtIn) {
  const lines = table.trim().split('\n')
  const actual = lines
    .map((line) => line.split(' ==> '))
    .map(([sql, expected]) => `${sql} ==> ${outcomeOf(sql, expected, functions)}`)
  expect(actual.filter((line, index) => line !== lines[index])).toEqual([])
}

it('computes with each kind of number', () =>
  check(`
ARRAY[7 - 2, 7 * 2, 7 / 2, 7 % 4, +7, -(7)] ==> [5,14,3,3,7,-7] :: ARRAY<INTEGER>
-(-2147483648) ==> ! 2147483648 does not fit INTEGER
2147483647 * 2147483647 ==> ! 4611686014132420609 does not fit INTEGER
ARRAY[5000000000 - 2, 5000000000 * 2, 5000000001 / 2, 5000000001 % 4, -(5000000000)] ==> [4999999998,10000000000,2500000000,1,-5000000000]
ARRAY[7e0 + 2, 7e0 - 2, 7e0 * 2, 7e0 / 2, 7e0 % 4, -(7e0), -(0e0)] ==> [9.0,5.0,14.0,3.5,3.0,-7.0,-0.0]
ARRAY[CAST(NULL AS INT) + 1, 1 + CAST(NULL AS INT), -CAST(NULL AS INT)] ==> [null,null,null]
1.5 - 0.25 ==> 1.25 :: DECIMAL(4, 2)
100.5 + 0.25 ==> 100.75 :: DECIMAL(6, 2)
-107.5 % 2.00 ==> -1.50 :: DECIMAL(3, 2)
1.0 / -8.0 ==> -0.125000 :: DECIMAL(8, 6)
-1.0 / 3 ==> -0.333333333333 :: DECIMAL(13, 12)
-(1.50) ==> -1.50 :: DECIMAL(3, 2)
.05 ==> 0.05 :: DECIMAL(3, 2)
0.5 * 5000000000 ==> 2500000000.0 :: DECIMAL(22, 1)
1.5 + 1e0 ==> 2.5 :: DOUBLE
5000000000 / 0 ==> ! Division by zero
1 % 0 ==> ! Division by zero
1.0 / 0.0 ==> ! Division by zero
'a' - 'b' ==> ! There is no operator STRING - STRING
'a' + 1 ==> ! There is no operator STRING + INTEGER
-'a' ==> ! There is no operator - STRING
9223372036854775808 ==> ! overflows BIGINT
1e999 ==> ! overflows DOUBLE
LEN(CAST(0.${'1'.repeat(398)} AS STRING)) ==> 400
0.${'1'.repeat(399)} ==> ! at most 400 digits`))

it('compares, and gives null only in logic and LIKE', () =>
  check(`
ARRAY[1 < 1, 1 <= 1, 1 > 1, 1 >= 1, 1 <> 1, 1 != 2, 1 < 2, 2 <= 1, 2 > 1, 1 >= 2] ==> [false,true,false,true,false,true,true,false,true,false]
ARRAY[CAST('NaN' AS DOUBLE) <= 1, CAST('NaN' AS DOUBLE) >= 1, 1.10 = 1.1, 10.0 = 1.0, 1.5 < 1.51] ==> [false,true,true,false,true]
ARRAY[1 <> CAST(NULL AS INT), CAST(NULL AS INT) < 1, NULL IS DISTINCT FROM NULL, NULL IS NOT NULL, 1 IS NOT DISTINCT FROM 1] ==> [false,false,false,false,true]
ARRAY[NOT NULL, NULL AND FALSE, NULL AND TRUE, NULL OR TRUE, TRUE AND TRUE, FALSE OR FALSE] ==> [null,false,null,true,true,false]
ARRAY[TO_BYTES('01', 'hex') < TO_BYTES('02', 'hex'), TO_BYTES('01', 'hex') = TO_BYTES('01', 'hex'), TRUE = TRUE] ==> [true,true,true]
ARRAY[MAP('a' := 1, 'b' := 2) = MAP('b' := 2, 'a' := 1), ARRAY['1'] = ARRAY['1', NULL], ARRAY[100.0] = ARRAY[1.0]] ==> [true,false,false]
ARRAY[CAST(100 AS DECIMAL(3, 0)) = CAST(1 AS DECIMAL(3, 0)), ARRAY_CONTAINS(ARRAY[ARRAY[1]], NULL)] ==> [false,false]
ARRAY[CAST('2026-01-02' AS DATE) > CAST('2026-01-01T23:00' AS TIMESTAMP), '10:00' < CAST('10:01' AS TIME)] ==> [true,true]
ARRAY[1 BETWEEN 1 AND 2, 2 BETWEEN 1 AND 2, 0 BETWEEN 1 AND 2, '2026-01-02' BETWEEN CAST('2026' AS DATE) AND CAST('2027' AS DATE)] ==> [true,true,false,true]
ARRAY[2 IN (1, 1 + 1), 3 IN (1, 1 + 1), CAST(NULL AS INT) IN (NULL), 1 NOT IN (2), TRUE IN ('yes'), 100 IN ('1e2'), 5 IN (' +5')] ==> [true,false,false,true,true,true,true]
ARRAY['ab' LIKE 'a_', 'a' LIKE 'a_', 'a' LIKE 'a%', 'ax' LIKE 'a!_' ESCAPE '!', 'a!' LIKE 'a!' ESCAPE '!', NULL LIKE 'a', 'a' LIKE NULL] ==> [true,false,true,false,true,null,null]
'a' LIKE 'a' ESCAPE '!!' ==> ! ESCAPE needs one character
'a' LIKE 'a' ESCAPE UCASE('a') ==> ! ESCAPE needs one character
1 LIKE 'a' ==> ! Expected STRING, but 1 is INTEGER
1 AND TRUE ==> ! Expected BOOLEAN
TRUE < FALSE ==> ! Cannot compare
1 = 'a' ==> ! Cannot compare 1 (INTEGER) and 'a' (STRING) with =
CAST('2026' AS DATE) = CAST('10' AS TIME) ==> ! Cannot compare
CAST('2026' AS DATE) = 'soon' ==> ! "soon" is not a date
1 IN ('1 2') ==> ! the values before it are INTEGER
1 IN ('true') ==> ! the values before it are INTEGER
1 IN ('''') ==> ! the values before it are INTEGER
TRUE IN ('maybe') ==> ! the values before it are BOOLEAN`))

it('builds and reads nested values', () =>
  check(`
ARRAY['a', 1, TRUE] ==> ["a","1","true"]
ARRAY[NULL, 1, 5000000000] ==> [null,1,5000000000] :: ARRAY<BIGINT>
ARRAY[CAST('2026' AS DATE), '2027'] ==> ["2026-01-01","2027-01-01"]
ARRAY[ARRAY[1], ARRAY['2'], ARRAY[NULL]] ==> [[1],[2],[null]]
ARRAY[MAP('a' := 1), MAP(2 := '3.5')] ==> [{"a":1.0},{"2":3.5}] :: ARRAY<MAP<STRING, DECIMAL(11, 1)>>
ARRAY[STRUCT(a := 1, b := 'x'), STRUCT(b := 2, c := TRUE)] ==> [{"A":1,"B":"x","C":null},{"A":null,"B":"2","C":true}]
ARRAY[ARRAY[1, 2][1], ARRAY[1, 2][2], ARRAY[1, 2][3], ARRAY[1, 2][-2], ARRAY[1][CAST(NULL AS BIGINT)]] ==> [1,2,null,1,null]
ARRAY[MAP(1.5 := 1)[1.5], MAP(1.5 := 1)[2.5], MAP('a' := 1)['b'], MAP(1.5 := 1)[NULL], CAST(NULL AS MAP<INT, INT>)[1]] ==> [1,null,null,null,null]
CAST(NULL AS STRUCT<a INT>)->a ==> null
CASE WHEN NULL THEN 1 WHEN TRUE THEN 2 WHEN TRUE THEN 3 ELSE 4.5 END ==> 2.0
CASE 3 WHEN 1 THEN 'one' ELSE 'other' END ==> "other"
CASE WHEN TRUE THEN NULL END ==> ! The results of a CASE need one type
CASE WHEN TRUE THEN 1 ELSE 'a' END ==> ! but are INTEGER, STRING
ARRAY[NULL] ==> ! The type of the array's items is unknown
ARRAY[ARRAY[1], 1] ==> ! the values before it
ARRAY[ARRAY[1], MAP(1 := 1)] ==> ! the values before it
ARRAY[MAP(1 := 1), ARRAY[1]] ==> ! the values before it
ARRAY[MAP(1 := 1), MAP(1 := TRUE)] ==> ! the values before it
ARRAY[MAP(1 := 1), MAP(TRUE := 1)] ==> ! the values before it
ARRAY[STRUCT(a := 1), 1] ==> ! the values before it
ARRAY[1, STRUCT(a := 1)] ==> ! the values before it
ARRAY[STRUCT(a := 1), STRUCT(a := TRUE)] ==> ! the values before it
ARRAY[1]['a'] ==> ! There is no operator ARRAY<INTEGER>[STRING]
MAP(1 := 1)[1.5] ==> ! There is no operator
1[1] ==> ! There is no operator INTEGER[INTEGER]
STRUCT(a := 1, a := 2) ==> ! Duplicate field name
STRUCT(\`__proto__\` := 1) ==> ! __proto__ is not supported
TRANSFORM(ARRAY[1], x => TRANSFORM(ARRAY[1], x => x)) ==> ! the lambda parameter X is already in use
ARRAY_CONCAT(TRANSFORM(ARRAY[1], x => x), ARRAY[x]) ==> ! Column X is not available here
TRANSFORM(ARRAY[1], (x, y) => x) ==> ! does not accept (ARRAY<INTEGER>, lambda)
TRANSFORM(ARRAY[1], 1) ==> ! does not accept
LEN(x => x) ==> ! does not accept (lambda)
REDUCE(ARRAY[1], 0, (s, x) => s + 0.5) ==> ! must return INTEGER
EXPLODE(ARRAY[1]) ==> ! in the SELECT of a query on a stream
COALESCE(NULL, NULL) ==> ! Cast the NULL to a type`))

it('casts', () =>
  check(`
ARRAY[CAST(2147483647.9e0 AS INT), CAST(-2.9 AS INT), CAST(' -5 ' AS INT)] ==> [2147483647,-2,-5]
ARRAY[CAST(2.9 AS BIGINT), CAST('-9223372036854775808' AS BIGINT)] ==> [2,-9223372036854775808]
CAST(4294967297 AS INT) ==> ! does not fit INTEGER
CAST(-1e30 AS INT) ==> ! does not fit INTEGER
CAST(2147483648e0 AS INT) ==> ! does not fit INTEGER
CAST(CAST('NaN' AS DOUBLE) AS INT) ==> ! does not fit INTEGER
CAST(1e30 AS BIGINT) ==> ! does not fit BIGINT
CAST('1e999' AS DOUBLE) ==> ! does not fit DOUBLE
CAST('-infinity' AS DOUBLE) ==> "-Infinity"
CAST('' AS BOOLEAN) ==> ! is not a BOOLEAN
CAST('truly' AS BOOLEAN) ==> ! is not a BOOLEAN
ARRAY[CAST('.5e1' AS DOUBLE), CAST('NaN' AS DOUBLE), CAST(5000000000 AS DOUBLE), CAST(1.25 AS DOUBLE)] ==> [5.0,"NaN",5.0E9,1.25]
ARRAY[CAST(-2.45 AS DECIMAL(2, 1)), CAST(2.44 AS DECIMAL(2, 1)), CAST(' 9.9 ' AS DECIMAL(2, 1)), CAST(1 AS DECIMAL(2, 1))] ==> [-2.5,2.4,9.9,1.0]
ARRAY[CAST('T' AS BOOLEAN), CAST('ye' AS BOOLEAN), CAST('no' AS BOOLEAN), CAST('0' AS BOOLEAN), CAST('1' AS BOOLEAN)] ==> [true,true,false,false,true]
ARRAY[CAST('23:59:59.9' AS TIME), CAST('07' AS TIME), CAST(CAST('1969-12-31T23:00' AS TIMESTAMP) AS TIME)] ==> ["23:59:59.900","07:00","23:00"]
CAST(CAST('1969-12-31T23:00' AS TIMESTAMP) AS DATE) ==> "1969-12-31"
ARRAY[CAST('2026-01-01 24:00' AS TIMESTAMP), CAST('2026T' AS TIMESTAMP), CAST(CAST('2026' AS DATE) AS TIMESTAMP)] ==> ["2026-01-02T00:00:00.000","2026-01-01T00:00:00.000","2026-01-01T00:00:00.000"]
CAST(STRUCT(a := ARRAY[1e0, NULL], b := CAST(NULL AS INT), c := MAP('k' := TRUE, 'l' := FALSE)) AS STRING) ==> "Struct{A=[1.0, null],C={k=true, l=false}}"
CAST(STRUCT(a := '1', b := 2) AS STRUCT<c INT, a INT>) ==> {"C":null,"A":1}
CAST(MAP('1' := '2') AS MAP<INT, DOUBLE>) ==> {"1":2.0}
CAST(STRUCT() AS STRUCT<>) ==> {}
CAST('2147483648' AS INT) ==> ! is not an INTEGER
CAST('1.5' AS BIGINT) ==> ! is not a BIGINT
CAST('0x1' AS DOUBLE) ==> ! is not a DOUBLE
CAST('24:00' AS TIME) ==> "24:00"
CAST('24:01' AS TIME) ==> ! is not a time
CAST('23:60' AS TIME) ==> ! is not a time
CAST('23:59:60' AS TIME) ==> ! is not a time
CAST('2026-01-01T25' AS TIMESTAMP) ==> ! is not a timestamp
CAST(9.95 AS DECIMAL(2, 1)) ==> ! Numeric field overflow
CAST(FROM_UNIXTIME(9000000000000000) AS STRING) ==> ! does not fit TIMESTAMP
CAST(TO_BYTES('a', 'utf8') AS STRING) ==> ! Cannot cast BYTES to STRING
CAST(TRUE AS DECIMAL(1, 0)) ==> ! Cannot cast
CAST(ARRAY[TRUE] AS ARRAY<INT>) ==> ! Cannot cast
CAST(ARRAY[1] AS INT) ==> ! Cannot cast
CAST(ARRAY[1] AS STRUCT<a INT>) ==> ! Cannot cast
CAST(1 AS MAP<INT, INT>) ==> ! Cannot cast
CAST(MAP(TRUE := 1) AS MAP<INT, INT>) ==> ! Cannot cast
CAST(MAP(1 := TRUE) AS MAP<INT, INT>) ==> ! Cannot cast
CAST(STRUCT(a := TRUE) AS STRUCT<a INT>) ==> ! Cannot cast
CAST(STRUCT(a := 1) AS INT) ==> ! Cannot cast
CAST(NULL AS ARRAY<DECIMAL(400, 400)>) ==> null
CAST(NULL AS DECIMAL(401, 0)) ==> ! is invalid
CAST(NULL AS DECIMAL(0, 0)) ==> ! is invalid
CAST(NULL AS DECIMAL(2, 3)) ==> ! is invalid
CAST(NULL AS money) ==> ! expected a type`))

it('has functions on numbers', () =>
  check(`
ABS(-2147483648) ==> ! does not fit INTEGER
ROUND(1e30) ==> ! does not fit BIGINT
LOG(0, 2) ==> ! is undefined
LOG(1, 2) ==> ! is undefined
ARRAY[ABS(-2), CEIL(2), FLOOR(2), SIGN(0), SIGN(CAST('NaN' AS DOUBLE))] ==> [2,2,2,0,0] :: ARRAY<INTEGER>
ARRAY[ABS(-5000000000), ABS(5000000000), ROUND(2), ROUND(-2.5e0), TRUNC(-2.9e0)] ==> [5000000000,5000000000,2,-2,-2]
ARRAY[ROUND(1.25, 1), ROUND(-1.25, 1), ROUND(-1.26, 1), ROUND(1.24, 1), ROUND(1.25, 5), TRUNC(1.29, 1), CEIL(1.01), FLOOR(1.99), CEIL(1.00), ABS(1.25)] ==> [1.30,-1.20,-1.30,1.20,1.25,1.20,2.00,1.00,1.00,1.25]
ROUND(9.5) ==> 10 :: DECIMAL(2, 0)
ROUND(CAST(9 AS DECIMAL(1, 0))) ==> 9 :: DECIMAL(1, 0)
ARRAY[ROUND(1250e0, -2), TRUNC(1.29e0, 1), ROUND(CAST('Infinity' AS DOUBLE), 1), LOG(0.5, 2)] ==> [1300.0,1.2,"Infinity",-1.0]
ARRAY[ROUND(GEO_DISTANCE(90, 180, -90, -180)), ROUND(GEO_DISTANCE(0, 0, 0, 1, 'miles')), ROUND(GEO_DISTANCE(0, 0, 0, 1, 'Kilometres'))] ==> [20015,69,111]
GEO_DISTANCE(0, 0, 91, 0) ==> ! A latitude is from -90 to 90
GEO_DISTANCE(0, -181, 0, 0) ==> ! A latitude is from -90 to 90
GEO_DISTANCE(0, 0, 0, 0, 'feet') ==> ! The unit is KM or MILES
GREATEST(1, 2.5, NULL) ==> 2.5
GREATEST(CAST('2026' AS DATE), '2027') ==> "2027-01-01"
GREATEST(1, 'a') ==> ! does not accept
GREATEST(ARRAY[1], ARRAY[2]) ==> ! does not accept
GREATEST(CAST('2026' AS DATE), 1) ==> ! does not accept
ABS() ==> ! does not accept ()
ABS(1, 2) ==> ! does not accept
ABS('1') ==> ! does not accept
FROM_DAYS(5000000000) ==> ! does not accept
ARRAY_LENGTH(MAP(1 := 1)) ==> ! does not accept
ARRAY[RANDOM() = 0.5000000074505806e0, UNIX_DATE() = 1, UNIX_TIMESTAMP() = 86400001] ==> [true,true,true]
UUID() ==> "ffffffff-ffff-4fff-bfff-ffffffffffff"`))

it('has functions on text and bytes', () =>
  check(String.raw`
ARRAY[SUBSTRING('abc', 0), SUBSTRING('abc', -2), SUBSTRING('abc', -9, 1), SUBSTRING('abc', 4), SUBSTRING('abc', 1, -1), SUBSTRING('abc', 3)] ==> ["abc","bc","a","","","c"]
ARRAY[INSTR('aba', 'a'), INSTR('aba', 'a', 0), INSTR('aba', 'a', 3), INSTR('aba', 'a', 4), INSTR('aba', 'a', -3), INSTR('aba', 'a', -1), INSTR('aba', 'a', 1, 0), INSTR('aba', 'a', 1, 3)] ==> [1,0,3,0,1,3,0,0]
ARRAY[INSTR('null', NULL), INSTR('a', '', 1, 2), INSTR('a', '', 2), FIELD(NULL, NULL), FIELD('a', 'b')] ==> [0,2,0,0,0]
ARRAY[LPAD('a', 0, 'x'), LPAD('a', -1, 'x'), RPAD('a', 2, ''), ELT(0, 'a'), ELT(NULL, 'a'), CONCAT_WS(NULL, 'a')] ==> ["",null,null,null,null,null]
LEN(LPAD('', 1000000, 'x')) ==> 1000000
LPAD('', 1000001, 'x') ==> ! at most 1000000
ARRAY[CHR(-1), CHR(1114112), CHR('K'), CHR(0), UUID(TO_BYTES('a', 'utf8'))] ==> [null,null,null,"\u0000",null]
LEN(CHR(1114111)) ==> 2
ARRAY[SPLIT('a😀', ''), SPLIT('', ''), SPLIT('', ',')] ==> [["a","😀"],[""],[""]]
SPLIT(TO_BYTES('610062', 'hex'), TO_BYTES('00', 'hex')) ==> ["YQ==","Yg=="]
ARRAY[SPLIT_TO_MAP('a=1', '', '='), SPLIT_TO_MAP('a=1', ';', '')] ==> [null,null]
ARRAY[MASK_LEFT('ab', 0), MASK_RIGHT('ab', 9), MASK_KEEP_LEFT(NULL, 1), MASK('Aa1.', 'QR', '', '#', '_'), MASK(NULL)] ==> ["ab","xx",null,"Qa#_",null]
MASK_LEFT('a', -1) ==> ! needs a count that is not negative
MASK_LEFT('a', NULL) ==> ! needs a count that is not negative
ARRAY[ENCODE('0xA', 'hex', 'hex'), ENCODE('X''4a''', 'HEX', 'utf8'), ENCODE('aé', 'ascii', 'ascii'), ENCODE('ff', 'hex', 'ascii'), ENCODE('aGk=', 'base64', 'utf8')] ==> ["0a","J","a?","�","hi"]
TO_BYTES('abc', 'hex') ==> ! is not hexadecimal
TO_BYTES('zz', 'hex') ==> ! is not hexadecimal
TO_BYTES('a', 'latin1') ==> ! The encoding is hex
ENCODE('a', 'utf8', 'latin1') ==> ! The encoding is hex
INT_FROM_BYTES(TO_BYTES('0000000000', 'hex')) ==> ! needs 4 bytes
INT_FROM_BYTES(TO_BYTES('00000000', 'hex'), 'MIDDLE') ==> ! The order is BIG_ENDIAN or LITTLE_ENDIAN
ARRAY[REGEXP_SPLIT_TO_ARRAY('ab', ''), REGEXP_SPLIT_TO_ARRAY(',a', ','), REGEXP_EXTRACT_ALL('(x)?a', 'a', 1)] ==> [["a","b"],["","a"],[null]]
TRANSFORM(ARRAY['a', 'b', 'b'], p => REGEXP_EXTRACT(p, 'ab', 0)) ==> ["a","b","b"]
REGEXP_EXTRACT('(a)', 'a', 2) ==> ! has no group 2
REGEXP_EXTRACT('(a)', 'a', -1) ==> ! has no group -1
REGEXP_EXTRACT('(', 'a') ==> ! a group is not closed
REGEXP_EXTRACT(LPAD('', 10000, 'a'), 'a') ==> null
REGEXP_EXTRACT(LPAD('', 10001, 'a'), 'a') ==> ! at most 10000 characters
ARRAY[URL_EXTRACT_HOST('file:///a'), URL_EXTRACT_PATH('x://h'), URL_EXTRACT_PARAMETER('?a&b=1=2', 'a'), URL_EXTRACT_PARAMETER('?a&b=1=2', 'b')] ==> [null,"",null,"1=2"]
ARRAY[URL_EXTRACT_PORT('x://h:123456789'), URL_EXTRACT_PORT('x://h:1234567890'), URL_EXTRACT_PORT('x://h:')] ==> [123456789,null,null]
URL_EXTRACT_HOST('x://a b') ==> ! is not a URL`))

it('has functions on collections, JSON and times', () =>
  check(`
ARRAY[GENERATE_SERIES(2, 0), GENERATE_SERIES(1, 1, -1), GENERATE_SERIES(1, 4, 2)] ==> [[2,1,0],[1],[1,3]]
GENERATE_SERIES(5000000000, 5000000001) ==> [5000000000,5000000001]
GENERATE_SERIES(1, 2, 0) ==> ! The step must lead
GENERATE_SERIES(1, 2, -1) ==> ! The step must lead
GENERATE_SERIES(0, 1000000) ==> ! at most 1000000 items
ARRAY[SLICE(ARRAY[1, 2], NULL, 1), SLICE(ARRAY[1, 2], 0, 1), SLICE(ARRAY[1, 2], 1, 3), SLICE(ARRAY[1, 2], 2, 1), SLICE(ARRAY[1, 2], 3, 1)] ==> [[1],null,null,[],null]
ARRAY[ARRAY_SORT(ARRAY[NULL, 2, NULL, 1], 'ascending'), ARRAY_CONCAT(NULL, ARRAY[1]), ARRAY_REMOVE(ARRAY[1, NULL], NULL)] ==> [[1,2,null,null],[1],[1]]
ARRAY_SORT(ARRAY[1], 'UP') ==> ! The direction is ASC or DESC
ARRAY[ARRAY_JOIN(ARRAY[1e0, 2], NULL), ARRAY_MIN(ARRAY['b', NULL, 'a'])] ==> ["1.02.0","a"]
ARRAY[MAP_UNION(MAP(1 := 1), NULL), MAP_UNION(NULL, MAP(2 := 2))] ==> [{"1":1},{"2":2}]
ARRAY[REDUCE(ARRAY[1], CAST(NULL AS INT), (s, x) => x), REDUCE(MAP(1 := 1), CAST(NULL AS INT), (s, k, v) => v)] ==> [null,null]
TRANSFORM(MAP('a' := 1, 'b' := 2), (k, v) => 0, (k, v) => v) ==> ! two entries the same key
ARRAY[EXTRACTJSONFIELD('{"a.b":{"c":"x"}}', '$["a.b"].c'), EXTRACTJSONFIELD('[1]', '$.length'), EXTRACTJSONFIELD('{"length":1}', '$.length')] ==> ["x",null,"1"]
ARRAY[EXTRACTJSONFIELD('{"a":null}', '$.a'), EXTRACTJSONFIELD('"abc"', '$[0]'), EXTRACTJSONFIELD('[{}]', '$.[0]'), EXTRACTJSONFIELD('1', '$')] ==> [null,null,"{}","1"]
EXTRACTJSONFIELD('{}', 'a.b') ==> ! is not a JSON path
ARRAY[JSON_ARRAY_CONTAINS('[1.0]', 1), JSON_ARRAY_CONTAINS('[1]', '1'), JSON_ARRAY_CONTAINS('["1"]', '1'), JSON_ARRAY_CONTAINS('[5000000000]', 5000000000), JSON_ARRAY_CONTAINS('[1]', 5000000000), JSON_ARRAY_CONTAINS('[null]', NULL), JSON_ARRAY_CONTAINS('1', 1)] ==> [true,false,true,true,false,true,false]
ARRAY[JSON_KEYS(''), JSON_ITEMS('')] ==> [null,null]
FORMAT_DATE('2026-01-01', 'HH') ==> ! must not have fields of a time
PARSE_TIME('01', 'dd') ==> ! must not have fields of a date
LEN(FORMAT_DATE('2026-01-01', LPAD('', 200, '-'))) ==> 200
FORMAT_DATE('2026-01-01', LPAD('', 201, '-')) ==> ! at most 200 characters
CONVERT_TZ('2026-01-01', 'UTC', 'Mars') ==> ! Unknown time zone "Mars"
DATEADD(1, 1, FROM_DAYS(0)) ==> ! does not accept (INTEGER, INTEGER, DATE)
DATEADD(WEEKS, 1, FROM_DAYS(0)) ==> ! Column WEEKS is not available
COALESCE(DAYS, 1) ==> ! Column DAYS is not available`))

describe('user-defined functions', () => {
  async function load(files) {
    const path = testDirectory()
    for (const [name, text] of Object.entries(files))
      writeFileSync(join(path, name), `export default ${text}`)
    return new FunctionLibrary(await loadFunctions(path))
  }

  it('have their results checked, and overloads by name', async () => {
    const types = {
      int: 'INT',
      long: 'BIGINT',
      double: 'DOUBLE',
      text: 'STRING',
      bool: 'BOOLEAN',
      blob: 'BYTES',
      day: 'DATE',
      cents: 'DECIMAL(3, 2)',
      list: 'ARRAY<INT>',
      dict: 'MAP<STRING, BIGINT>',
      pair: 'STRUCT<a INT, b INT>',
    }
    const functions = await load({
      'a.mjs': `Object.entries(${JSON.stringify(types)}).map(([name, type]) => ({ name: 'to_' + name, signature: '(code STRING) ' + type, run: (code) => eval(code) }))`,
      'b.mjs': `[{ name: 'f', signature: '(n INT) STRING', run: () => 'int' }, { name: 'F', signature: '(t STRING) STRING', takesNulls: true, run: (t) => 'text ' + t }]`,
      'ignored.test.mjs': 'null',
      'ignored.txt': 'null',
    })
    check(
      `
ARRAY[F(1), F(CAST(NULL AS INT)), F(CAST(NULL AS STRING))] ==> ["int",null,"text null"]
STRUCT(a := TO_INT('-1'), b := TO_LONG('2'), c := TO_LONG('3n'), d := TO_DOUBLE('0.5'), e := TO_BOOL('true'), f := TO_DAY('1'), g := TO_INT('undefined')) ==> {"A":-1,"B":2,"C":3,"D":0.5,"E":true,"F":"1970-01-02","G":null}
ARRAY[TO_CENTS('1.005'), TO_CENTS('({ toString: () => "2.5" })'), TO_CENTS('null')] ==> [1.01,2.50,null]
STRUCT(a := TO_LIST('[1, undefined]'), b := TO_DICT('new Map([["k", 1]])'), c := TO_PAIR('({ A: 1 })'), d := TO_BLOB('Buffer.of(1)')) ==> {"A":[1,null],"B":{"k":1},"C":{"A":1,"B":null},"D":"AQ=="}
TO_INT('2 ** 31') ==> ! TO_INT: It returned a number that is not INTEGER
TO_INT('1n') ==> ! a bigint that is not INTEGER
TO_LONG('2n ** 63n') ==> ! is not BIGINT
TO_LONG('"1"') ==> ! is not BIGINT
TO_DOUBLE('"1"') ==> ! is not DOUBLE
TO_TEXT('1') ==> ! is not STRING
TO_BOOL('1') ==> ! is not BOOLEAN
TO_BLOB('"a"') ==> ! is not BYTES
TO_DAY('0.5') ==> ! is not DATE
TO_LIST('1') ==> ! is not ARRAY
TO_LIST('["a"]') ==> ! is not INTEGER
TO_DICT('({})') ==> ! is not MAP
TO_PAIR('1') ==> ! is not STRUCT
TO_TEXT('Promise.reject(1)') ==> ! must be synchronous
TO_TEXT('throw "bare"') ==> ! TO_TEXT: bare`,
      functions,
    )
  })

  it.each([
    ['null', 'needs a name, a signature'],
    [`{ name: 'a b', signature: '() INT', run() {} }`, 'needs a name, a signature'],
    [`{ name: 'f', run() {} }`, 'needs a name, a signature'],
    [`{ name: 'f', kind: 'window', signature: '() INT' }`, 'needs a name, a signature'],
    [
      `{ name: 'f', kind: 'aggregate', signature: '() INT', initial() {}, add() {} }`,
      'f needs the function merge',
    ],
    [`{ name: 'f', signature: '() INT INT', run() {} }`, 'expected the end of the signature'],
    [`{ name: 'len', signature: '() INT', run() {} }`, 'defines function LEN, which is built in'],
    [
      `['scalar', 'table'].map((kind) => ({ name: 'f', kind, signature: '() INT', run() {} }))`,
      'which is also in',
    ],
  ])('are refused: %s', async (text, message) => {
    await expect(load({ 'f.mjs': text })).rejects.toThrow(message)
  })
})
