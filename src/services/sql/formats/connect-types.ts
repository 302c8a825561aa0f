/** The logical types of Kafka Connect and Debezium, whose values say nothing of their unit or scale without the schema's name. */
import { Decimal } from '../../../serde/values.ts'
import { DAY_MS, floorModulo } from '../../common/java/time-zone.ts'
import { DECIMAL_PRECISION_MAX } from '../limits.ts'
import { decimalType, type SqlType, STRING, TIME, TIMESTAMP } from '../types/sql-types.ts'
import { checkedDate, checkedTime, countOfTimestamp, millisOf, timestampOfCount } from '../types/temporal.ts'
import { parseTimestamp, printTimestamp } from '../types/text.ts'
import type { Shape } from './shape.ts'

export const CONNECT_PREFIX = 'org.apache.kafka.connect.data.'

/** For a TIME or a TIMESTAMP in a finer unit than milliseconds. */
export function countOf(type: SqlType, unitsPerMs: bigint): Shape {
  return {
    kind: 'leaf',
    type,
    decode: (count: bigint) =>
      type.kind === 'TIME' ? checkedTime(millisOf(count, unitsPerMs)) : timestampOfCount(count, unitsPerMs),
    encode: (ms: number) => countOfTimestamp(ms, unitsPerMs),
  }
}

/** The size is the schema's, which a database may have chosen outside of what a column can have. */
export function decimalShape(precision: number, scale: number): Shape {
  const places = Math.max(scale, 0)
  const digits = Math.max(precision - scale, 0) + places
  const inferredType = digits > DECIMAL_PRECISION_MAX ? STRING : decimalType(digits, places)
  return { kind: 'leaf', type: { kind: 'DECIMAL', precision, scale }, inferredType }
}

const MIDNIGHT: Shape = {
  kind: 'leaf',
  type: TIMESTAMP,
  decode: (days: number) => checkedDate(days) * DAY_MS,
  encode: (ms: number) => checkedDate(Math.floor(ms / DAY_MS)),
}

/** What a value stands for, by the name of its Connect schema. */
export const MEANINGS: ReadonlyMap<unknown, Shape> = new Map<unknown, Shape>([
  [`${CONNECT_PREFIX}Date`, MIDNIGHT],
  ['io.debezium.time.Date', MIDNIGHT],
  ['io.debezium.time.MicroTime', countOf(TIME, 1_000n)],
  ['io.debezium.time.NanoTime', countOf(TIME, 1_000_000n)],
  ['io.debezium.time.MicroTimestamp', countOf(TIMESTAMP, 1_000n)],
  ['io.debezium.time.NanoTimestamp', countOf(TIMESTAMP, 1_000_000n)],
  [
    'io.debezium.time.ZonedTimestamp',
    {
      kind: 'leaf',
      type: TIMESTAMP,
      decode: parseTimestamp,
      encode: (ms: number) => printTimestamp(ms) + (Number.isFinite(ms) ? 'Z' : ''),
    },
  ],
  [
    'io.debezium.time.ZonedTime',
    {
      kind: 'leaf',
      type: TIME,
      decode: (text: string) => floorModulo(parseTimestamp(`1970-01-01T${text}`), DAY_MS),
      encode: (ms: number) => `${printTimestamp(ms).slice(11)}Z`,
    },
  ],
  [
    'io.debezium.data.VariableScaleDecimal',
    {
      kind: 'leaf',
      // Each value has its own scale, and only the column limits it.
      type: { kind: 'DECIMAL', precision: 64, scale: 0 },
      decode: ({ scale, value }: { scale: number; value: Buffer }) => Decimal.fromBytes(value, scale),
      encode: (decimal: Decimal) => ({ scale: decimal.scale, value: decimal.toBytes() }),
    },
  ],
])
