/** The messages of the replication protocol, and of version 1 of pgoutput. */

import { type Row, UNCHANGED } from '../common/table.ts'

export interface RelationColumn {
  readonly name: string
  readonly typeId: number
  readonly modifier: number
  /** Part of the replica identity. */
  readonly isIdentity: boolean
}

export interface Relation {
  readonly id: number
  readonly namespace: string
  readonly name: string
  /** The replica identity, as `relreplident`: default, full, index or nothing. */
  readonly identity: string
  readonly columns: readonly RelationColumn[]
}

export interface RowMessage {
  readonly type: 'row'
  readonly op: 'c' | 'u' | 'd'
  readonly relationId: number
  readonly before: Row<string> | null
  /** `before` has only the replica identity, and null in the other columns. */
  readonly isBeforePartial: boolean
  readonly after: Row<string> | null
}

export interface LogicalMessage {
  readonly type: 'message'
  readonly prefix: string
  readonly content: Buffer
}

export type Message =
  | { readonly type: 'keepalive'; readonly needsReply: boolean }
  | { readonly type: 'begin'; readonly commitLsn: bigint; readonly timeUs: bigint; readonly xid: number }
  | { readonly type: 'commit' | 'type' }
  | { readonly type: 'origin'; readonly name: string; readonly originLsn: bigint }
  | { readonly type: 'relation'; readonly relation: Relation }
  | { readonly type: 'truncate'; readonly relationIds: readonly number[] }
  | RowMessage
  | LogicalMessage

/** PostgreSQL counts time from the year 2000. */
const EPOCH_US = 946_684_800_000_000n
const XLOG_HEADER_BYTES = 25
const KEEPALIVE_REPLY_OFFSET = 17
const COMMIT_LSN_OFFSET = 2

class Reader {
  readonly #bytes: Buffer
  #offset: number

  constructor(bytes: Buffer, offset: number) {
    this.#bytes = bytes
    this.#offset = offset
  }

  /** Returns the offset of the bytes that it has passed. */
  skip(size: number): number {
    this.#offset += size
    return this.#offset - size
  }

  byte(): number {
    return this.#bytes.readUInt8(this.skip(1))
  }

  tag(): string {
    return String.fromCharCode(this.byte())
  }

  uint16(): number {
    return this.#bytes.readUInt16BE(this.skip(2))
  }

  uint32(): number {
    return this.#bytes.readUInt32BE(this.skip(4))
  }

  int64(): bigint {
    return this.#bytes.readBigInt64BE(this.skip(8))
  }

  name(): string {
    const end = this.#bytes.indexOf(0, this.#offset)
    return this.#bytes.toString('utf8', this.skip(end + 1 - this.#offset), end)
  }

  sizedText(): string {
    return this.#bytes.toString('utf8', this.skip(this.uint32()), this.#offset)
  }

  sizedBytes(): Buffer {
    return this.#bytes.subarray(this.skip(this.uint32()), this.#offset)
  }
}

function readTuple(reader: Reader): Row<string> {
  const cells: Row<string>[number][] = []
  for (let count = reader.uint16(); count > 0; count--) {
    const kind = reader.tag()
    if (kind === 't') cells.push(reader.sizedText())
    else cells.push(kind === 'u' ? UNCHANGED : null)
  }
  return cells
}

function readRow(reader: Reader, op: RowMessage['op']): RowMessage {
  const relationId = reader.uint32()
  const kind = reader.tag()
  const before = kind === 'N' ? null : readTuple(reader)
  if (before !== null && op === 'u') reader.skip(1)
  const after = op === 'd' ? null : readTuple(reader)
  return { type: 'row', op, relationId, before, isBeforePartial: kind === 'K', after }
}

function readRelation(reader: Reader): Relation {
  const id = reader.uint32()
  const namespace = reader.name()
  const name = reader.name()
  const identity = reader.tag()
  const columns = Array.from({ length: reader.uint16() }, () => ({
    isIdentity: (reader.byte() & 1) === 1,
    name: reader.name(),
    typeId: reader.uint32(),
    modifier: reader.uint32() | 0,
  }))
  return { id, namespace, name, identity, columns }
}

/** Where a change starts, where a commit or a logical message ends, or how far a keepalive's sender has read. */
export const lsnOf = (bytes: Buffer): bigint => bytes.readBigUInt64BE(1)

export function decodeMessage(bytes: Buffer): Message {
  if (bytes[0] === 'k'.charCodeAt(0))
    return { type: 'keepalive', needsReply: bytes[KEEPALIVE_REPLY_OFFSET] === 1 }
  const reader = new Reader(bytes, XLOG_HEADER_BYTES)
  const tag = reader.tag()
  switch (tag) {
    case 'I':
      return readRow(reader, 'c')
    case 'U':
      return readRow(reader, 'u')
    case 'D':
      return readRow(reader, 'd')
    case 'B':
      return {
        type: 'begin',
        commitLsn: reader.int64(),
        timeUs: reader.int64() + EPOCH_US,
        xid: reader.uint32(),
      }
    case 'C':
      return { type: 'commit' }
    case 'Y':
      return { type: 'type' }
    case 'O':
      return { type: 'origin', originLsn: reader.int64(), name: reader.name() }
    case 'R':
      return { type: 'relation', relation: readRelation(reader) }
    case 'T': {
      const length = reader.uint32()
      reader.skip(1)
      return { type: 'truncate', relationIds: Array.from({ length }, () => reader.uint32()) }
    }
    case 'M':
      reader.skip(9)
      return { type: 'message', prefix: reader.name(), content: reader.sizedBytes() }
    default:
      throw new Error(`pgoutput has sent a message of the unknown type ${JSON.stringify(tag)}`)
  }
}

/** Reads a commit as the SQL functions return it, without the replication protocol's header. */
export function decodeCommit(bytes: Buffer): { readonly lsn: bigint; readonly timeUs: bigint } {
  const reader = new Reader(bytes, COMMIT_LSN_OFFSET)
  const lsn = reader.int64()
  reader.skip(8)
  return { lsn, timeUs: reader.int64() + EPOCH_US }
}

/** The slot advances to `flushed`, unless that is 0. */
export function encodeStatus(received: bigint, flushed: bigint, nowMs: number, needsReply: boolean): Buffer {
  const bytes = Buffer.alloc(34)
  bytes.write('r')
  bytes.writeBigUInt64BE(received, 1)
  bytes.writeBigUInt64BE(flushed, 9)
  bytes.writeBigUInt64BE(flushed, 17)
  bytes.writeBigInt64BE(BigInt(Math.floor(nowMs)) * 1000n - EPOCH_US, 25)
  bytes[33] = needsReply ? 1 : 0
  return bytes
}

export function parseLsn(text: string): bigint {
  const [high, low] = text.split('/')
  return (BigInt(`0x${high}`) << 32n) + BigInt(`0x${low}`)
}

export const formatLsn = (lsn: bigint): string =>
  `${(lsn >> 32n).toString(16)}/${BigInt.asUintN(32, lsn).toString(16)}`.toUpperCase()
