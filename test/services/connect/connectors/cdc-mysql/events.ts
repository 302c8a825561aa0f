/** Encodes binlog events without checksums. Each is its type and its body, until `frame` adds the header. */
import { compressZstd } from '../../../../../src/protocol/compression/zstd.ts'

export const UUID = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa'
const STRICT_TRANS_TABLES = 1 << 21

export function uint(value: number, size: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64LE(BigInt(value))
  return bytes.subarray(0, size)
}

export const bytesOf = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)))
export const counted = (part) => bytesOf([part.length], part)
export const event = (type: number, ...parts) => ({ type, body: bytesOf(...parts) })

export const frame = ({ type, body }, endPos = 0, seconds = 1000, flags = 0) =>
  bytesOf(
    uint(seconds, 4),
    [type],
    uint(1, 4),
    uint(19 + body.length, 4),
    uint(endPos, 4),
    uint(flags, 2),
    body,
  )

export const rotate = (file: string, pos: number) => event(4, uint(pos, 8), file)
export const format = event(15, Buffer.alloc(5))
export const heartbeat = event(27)
export const commit = event(16, uint(0, 8))
export const xaPrepare = (isOnePhase = false) => event(38, [Number(isOnePhase)])
export const mysqlGtid = (number: number) => event(33, [0], Buffer.alloc(16, 0xaa), uint(number, 8))
export const mariadbGtid = (number: number, isStandalone: boolean) =>
  event(162, uint(number, 8), uint(0, 4), [Number(isStandalone)])

export const query = (sql: string, mode = STRICT_TRANS_TABLES) =>
  event(2, uint(7, 8), [4, 0, 0, 14, 0], Buffer.alloc(5), [1], uint(mode, 8), 'shop\0', sql)

/** Every column is NOT NULL. Those named `row_…` are a TIMESTAMP(6), `type` and `data` a VARCHAR, and the others an INT. */
export const typeOf = (column: string) =>
  /^row_/.test(column) ? 'timestamp' : /^(type|data)$/.test(column) ? 'varchar' : 'int'

const TYPES = {
  int: { code: 3, shape: [], encode: (value) => uint(value, 4) },
  varchar: { code: 15, shape: [255, 0], encode: counted },
  timestamp: {
    code: 17,
    shape: [6],
    encode: (seconds) => bytesOf(uint(seconds, 4).reverse(), [0x0f, 0x42, 0x3f]),
  },
}

/** Returns the table map and the rows. An update takes two rows. */
export function change(
  op: string,
  table: string,
  rows,
  { columns = ['id', 'n'], key = ['id'], present = 0xff } = {},
) {
  const types = columns.map((column) => TYPES[typeOf(column)])
  const head = [uint(1, 8), counted('shop'), [0], counted(table), [0]]
  const shapes = [counted(types.map(({ code }) => code)), counted(types.flatMap(({ shape }) => shape)), [0]]
  const fields = [
    [2, 1, 45, 4],
    counted(bytesOf(...columns.map(counted))),
    [8],
    counted(key.map((one) => columns.indexOf(one))),
  ]
  const images = rows.flatMap((row) => [[0], ...row.map((cell, index) => types[index].encode(cell))])
  return [
    event(19, ...head, ...shapes, ...fields),
    event(
      23 + 'cud'.indexOf(op),
      uint(1, 8),
      [columns.length],
      op === 'u' ? [0xff, present] : [present],
      ...images,
    ),
  ]
}

export const insert = (table: string, ...ids: number[]) =>
  change(
    'c',
    table,
    ids.map((id) => [id, 0]),
  )

export function payload(events, { isPlain = false, extraBytes = 0, pack = compressZstd } = {}) {
  const plain = bytesOf(...events.map((one) => frame(one)))
  const compression = isPlain ? [2, 3, 252, 255, 0] : [2, 1, 0]
  return event(
    40,
    compression,
    [3, 9, 254],
    uint(plain.length + extraBytes, 8),
    [0],
    isPlain ? plain : pack(plain),
  )
}
