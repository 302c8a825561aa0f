/** Parses the binlog events of MySQL and MariaDB, up to the rows and columns inside them. */

import { crc32 } from 'node:zlib'
import { RetriableError } from '../../../../api/index.ts'
import { ByteReader } from './bytes.ts'
import { formatUuid } from './gtids.ts'

export type RowsBody = {
  readonly kind: 'rows'
  /** `partial` is an update that holds only the differences of JSON values. */
  readonly op: 'c' | 'u' | 'd' | 'partial' | 'compressed'
  readonly tableId: number
  /** From the number of columns on. */
  readonly bytes: Buffer
}

export type GtidBody = {
  readonly kind: 'gtid'
  /** Null if the server assigns none. */
  readonly gtid: string | null
  readonly commitMicros: number | null
  /** MariaDB writes no BEGIN after it. */
  readonly beginsTransaction: boolean
}

export type QueryBody = {
  readonly kind: 'query'
  readonly thread: number
  readonly database: string
  readonly sql: string
  /** The session's `sql_mode` refused to truncate values. */
  readonly isStrict: boolean
}

type Body =
  | RowsBody
  | GtidBody
  | QueryBody
  | { readonly kind: 'table'; readonly tableId: number; readonly bytes: Buffer }
  | { readonly kind: 'rotate'; readonly file: string; readonly pos: number }
  | { readonly kind: 'unreadable'; readonly reason: string }
  | { readonly kind: 'payload'; readonly bytes: Buffer }
  | { readonly kind: 'format' | 'commit' | 'prepare' | 'heartbeat' | 'other' }

export interface BinlogEvent {
  readonly seconds: number
  readonly serverId: number
  readonly size: number
  /** 0 if the server made the event up for this reader. MariaDB 11.4 also writes 0 inside transactions. */
  readonly endPos: number
  readonly body: Body
  /** It is from a compressed transaction. */
  readonly isUnpacked?: boolean
}

export const HEADER_BYTES = 19
const CHECKSUM_BYTES = 4
const FORMAT_DESCRIPTION = 15
const IGNORABLE_FLAG = 0x80
const MARIADB_STANDALONE_FLAG = 1
/** Among a statement's variables, `sql_mode` follows the session's flags. */
const SQL_MODE = { at: 5, code: 1, strictBits: 3 << 21 }

/** From the event that describes a file. It tells the file from others of the same name. */
export const fileIdOf = ({ serverId, seconds }: BinlogEvent): string => `${serverId}-${seconds}`

const rows =
  (op: RowsBody['op'], hasExtraData: boolean) =>
  (reader: ByteReader): Body => {
    const tableId = reader.uint(6)
    reader.skip(2)
    if (hasExtraData) reader.skip(reader.uint(2) - 2)
    return { kind: 'rows', op, tableId, bytes: reader.bytes() }
  }

function readTableMap(reader: ByteReader): Body {
  const tableId = reader.uint(6)
  reader.skip(2)
  return { kind: 'table', tableId, bytes: reader.bytes() }
}

function readQuery(reader: ByteReader): Body {
  const thread = reader.uint(4)
  reader.skip(4)
  const databaseBytes = reader.uint(1)
  reader.skip(2)
  const variables = reader.bytes(reader.uint(2))
  const mode = variables[SQL_MODE.at] === SQL_MODE.code ? variables.readUInt32LE(SQL_MODE.at + 1) : 0
  const database = reader.text(databaseBytes)
  reader.skip(1)
  return { kind: 'query', thread, database, sql: reader.text(), isStrict: (mode & SQL_MODE.strictBits) !== 0 }
}

function readRotate(reader: ByteReader): Body {
  const pos = Number(reader.uint64())
  return { kind: 'rotate', pos, file: reader.text() }
}

function readGtid(reader: ByteReader): Body {
  reader.skip(1)
  const uuid = reader.bytes(16)
  const number = reader.uint64()
  const gtid = number === 0n ? null : `${formatUuid(uuid)}:${number}`

  // The logical clock precedes the time of the commit, whose highest bit is a flag.
  reader.skip(Math.min(17, reader.remaining))
  const commitMicros = reader.remaining < 7 ? null : reader.uint(6) + (reader.uint(1) & 0x7f) * 2 ** 48
  return { kind: 'gtid', gtid, commitMicros, beginsTransaction: false }
}

/** The trailing ones of the first byte count the bytes that follow it. */
function readVarint(reader: ByteReader): bigint {
  const first = reader.uint(1)
  const extra = 31 - Math.clz32(~first & (first + 1))
  const rest = reader.bytes(extra).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
  return extra === 8 ? rest : ((rest << 8n) | BigInt(first)) >> BigInt(extra + 1)
}

/** After three integers of header, each field follows its number. */
function readTaggedGtid(reader: ByteReader): Body {
  const next = (): number => Number(readVarint(reader))
  const field = <Value>(read: () => Value): Value => {
    next()
    return read()
  }

  for (let index = 0; index < 3; index++) next()
  field(next)
  const uuid = field(() => formatUuid(Buffer.from(Array.from({ length: 16 }, next))))
  const number = field(() => readVarint(reader) >> 1n)
  const tag = field(() => reader.text(next()))
  field(next)
  field(next)
  return {
    kind: 'gtid',
    gtid: `${uuid}:${tag}:${number}`,
    commitMicros: field(next),
    beginsTransaction: false,
  }
}

function readMariadbGtid(reader: ByteReader, serverId: number): Body {
  const sequence = reader.uint64()
  const gtid = `${reader.uint(4)}-${serverId}-${sequence}`
  const beginsTransaction = (reader.uint(1) & MARIADB_STANDALONE_FLAG) === 0
  return { kind: 'gtid', gtid, commitMicros: null, beginsTransaction }
}

const unreadable = (reason: string) => (): Body => ({ kind: 'unreadable', reason })

const PARSERS: readonly [types: number[], (reader: ByteReader, serverId: number) => Body][] = [
  [[2], readQuery],
  [[4], readRotate],
  [[FORMAT_DESCRIPTION], () => ({ kind: 'format' })],
  [[16], () => ({ kind: 'commit' })],
  // XA PREPARE, or XA COMMIT ONE PHASE.
  [[38], (reader) => ({ kind: reader.uint(1) === 0 ? 'prepare' : 'commit' })],
  [[19], readTableMap],
  [[23], rows('c', false)],
  [[24], rows('u', false)],
  [[25], rows('d', false)],
  [[30], rows('c', true)],
  [[31], rows('u', true)],
  [[32], rows('d', true)],
  [[39], rows('partial', true)],
  [[166, 167, 168, 169, 170, 171], rows('compressed', false)],
  [[27, 41], () => ({ kind: 'heartbeat' })],
  [[33, 34], readGtid],
  [[42], readTaggedGtid],
  [[162], readMariadbGtid],
  [[17, 18], unreadable('LOAD DATA was logged as a statement. Set binlog_format=ROW in every session')],
  [[26], unreadable('the server reports an incident: it has made changes that the binlog lacks')],
  [[40], (reader) => ({ kind: 'payload', bytes: reader.bytes() })],
  [[165], unreadable('the statement is compressed. Set log_bin_compress=OFF')],
  // A shutdown, the context and text of a statement, lists of earlier GTIDs, and the marks of groups, checkpoints and encryption.
  [[3, 5, 13, 14, 28, 29, 35, 36, 37, 160, 161, 163, 164], () => ({ kind: 'other' })],
]
const PARSER_BY_TYPE = new Map(PARSERS.flatMap(([types, parse]) => types.map((type) => [type, parse])))

/** One for each connection. */
export class EventParser {
  /** The first event of each file says it for the rest. */
  #hasChecksums = false

  parse(bytes: Buffer): BinlogEvent {
    const type = bytes.readUInt8(4)
    const serverId = bytes.readUInt32LE(5)
    const end = bytes.length - (this.#hasChecksums ? CHECKSUM_BYTES : 0)
    const content = bytes.subarray(0, end)
    if (type === FORMAT_DESCRIPTION) this.#hasChecksums = bytes.at(-CHECKSUM_BYTES - 1) === 1
    else if (this.#hasChecksums && crc32(content) !== bytes.readUInt32LE(end))
      throw new RetriableError(
        'A binlog event has a wrong checksum. If this repeats, the binlog file is corrupt',
      )

    const isIgnorable = (bytes.readUInt16LE(17) & IGNORABLE_FLAG) !== 0
    const body =
      PARSER_BY_TYPE.get(type)?.(new ByteReader(content, HEADER_BYTES), serverId) ??
      (isIgnorable ? { kind: 'other' } : { kind: 'unreadable', reason: `the event type ${type} is unknown` })
    return {
      seconds: bytes.readUInt32LE(0),
      serverId,
      size: bytes.length,
      endPos: bytes.readUInt32LE(13),
      body,
    }
  }
}
