/**
 * The extremes of the types of PostgreSQL and MySQL, as each database prints them. A row has the database's type, the value, the
 * column to declare, and what a query prints.
 */
const tableOf = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => line.split(' | '))

/** Nearly the most that the serializers take, and more than a DECIMAL column has. */
const NINES = '9'.repeat(990)

export const POSTGRES_EXTREMES = tableOf(`
bool | f | BOOLEAN | false
int2 | -32768 | INT | -32768
int4 | -2147483648 | INT | -2147483648
int8 | -9223372036854775808 | BIGINT | -9223372036854775808
int8 | 9223372036854775807 | BIGINT | 9223372036854775807
oid | 4294967295 | BIGINT | 4294967295
float4 | -Infinity | DOUBLE | -Infinity
float4 | NaN | DOUBLE | NaN
float8 | 1.7976931348623157e+308 | DOUBLE | 1.7976931348623157E308
float8 | 2.2250738585072014e-308 | DOUBLE | 2.2250738585072014E-308
float8 | Infinity | DOUBLE | Infinity
float8 | NaN | DOUBLE | NaN
numeric(38,10) | -9999999999999999999999999999.9999999999 | DECIMAL(38, 10) | -9999999999999999999999999999.9999999999
numeric(1000,0) | ${NINES} | STRING | ${NINES}
numeric(2,-3) | 99000 | DECIMAL(5, 0) | 99000
numeric(2,5) | 0.00099 | DECIMAL(5, 5) | 0.00099
numeric | ${NINES}.5 | STRING | ${NINES}.5
numeric | -0.001 | DECIMAL(4, 3) | -0.001
money | -$92,233,720,368,547,758.08 | DECIMAL(19, 2) | -92233720368547758.08
date | 4713-01-01 BC | DATE | -004712-01-01
date | 275760-09-13 | DATE | +275760-09-13
time | 24:00:00 | TIME | 24:00
time | 23:59:59.999999 | TIME | 23:59:59.999
time(3) | 24:00:00 | TIME | 24:00
timetz | 23:59:59.999999-15:59 | TIME | 15:58:59.999
timestamp | infinity | TIMESTAMP | infinity
timestamp | -infinity | TIMESTAMP | -infinity
timestamp | 4713-01-01 00:00:00 BC | TIMESTAMP | -004712-01-01T00:00:00.000
timestamp | 275760-09-13 00:00:00 | TIMESTAMP | +275760-09-13T00:00:00.000
timestamp(3) | infinity | TIMESTAMP | infinity
timestamp(3) | -infinity | TIMESTAMP | -infinity
timestamp(3) | 275760-09-13 00:00:00 | TIMESTAMP | +275760-09-13T00:00:00.000
timestamptz | infinity | TIMESTAMP | infinity
timestamptz | -infinity | TIMESTAMP | -infinity
timestamptz | 4713-01-01 00:00:00+00 BC | TIMESTAMP | -004712-01-01T00:00:00.000
timestamptz | 0001-01-01 00:00:00+00 BC | TIMESTAMP | 0000-01-01T00:00:00.000
timestamptz | 10000-01-01 00:00:00.000001+00 | TIMESTAMP | +010000-01-01T00:00:00.000
interval | P-290000Y | BIGINT | -9151704000000000000
text | \u{10FFFF}\uFFFD" | STRING | \u{10FFFF}\uFFFD"
jsonb | 1${'0'.repeat(400)} | STRING | 1${'0'.repeat(400)}
uuid | ffffffff-ffff-ffff-ffff-ffffffffffff | STRING | ffffffff-ffff-ffff-ffff-ffffffffffff
bytea | \\x00ff | BYTES | AP8=
varbit | 111111111 | BYTES | /wE=
point | (NaN,-Infinity) | STRUCT<x DOUBLE, y DOUBLE> | Struct{X=NaN,Y=-Infinity}
timestamptz[] | {infinity,-infinity} | ARRAY<TIMESTAMP> | [infinity, -infinity]
timestamp[] | {infinity,NULL} | ARRAY<TIMESTAMP> | [infinity, null]`)

export const MYSQL_EXTREMES = tableOf(`
tinyint | -128 | INT | -128
mediumint unsigned | 16777215 | INT | 16777215
int unsigned | 4294967295 | BIGINT | 4294967295
bigint | -9223372036854775808 | BIGINT | -9223372036854775808
bigint unsigned | 18446744073709551615 | DECIMAL(20, 0) | 18446744073709551615
double | -1.7976931348623157e308 | DOUBLE | -1.7976931348623157E308
decimal(65,30) | -${'9'.repeat(35)}.${'9'.repeat(30)} | DECIMAL(65, 30) | -${'9'.repeat(35)}.${'9'.repeat(30)}
year | 2155 | INT | 2155
date | 0000-01-01 | DATE | 0000-01-01
date | 9999-12-31 | DATE | 9999-12-31
time(0,6) | -838:59:59.000000 | TIME | -838:59:59
time(0,0) | 838:59:59 | TIME | 838:59:59
datetime(0,0) | 0000-01-01 00:00:00 | TIMESTAMP | 0000-01-01T00:00:00.000
datetime(0,6) | 9999-12-31 23:59:59.999999 | TIMESTAMP | 9999-12-31T23:59:59.999
timestamp(0,6) | 2038-01-19 03:14:07.999999 | TIMESTAMP | 2038-01-19T03:14:07.999
json | 1e308 | STRING | 1e308`)
