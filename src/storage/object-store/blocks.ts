/**
 * The envelope of every stored object: a sequence of blocks, each of which can be checked by itself after a ranged read.
 *
 *     magic "SLOB" | version: int8 | isEncrypted: int8 | key id: 4 bytes | payload size: uint32 | payload | CRC-32C: uint32
 *
 * The checksum also covers the object's key and the block's position, so a block that was moved or an object that was renamed
 * is corrupt. Stores do not reliably check the checksums that they are given.
 */
import { assert } from '../../common/assert.ts'
import { compile } from '../../protocol/codec/compile.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Fields, StructValue } from '../../protocol/schema/field.ts'
import type { Message } from '../../protocol/schema/message.ts'
import type { ByteRange, ObjectStore } from '../../runtime/objects/object-store.ts'
import { ARCHIVED_CODE, S3Error } from '../../runtime/objects/s3-error.ts'
import { copyBytes } from './block-pool.ts'

const FORMAT_VERSION = 1
const MAGIC = 0x534c4f42
const VERSION_AT = 4
const IS_ENCRYPTED_AT = 5
const KEY_ID_AT = 6
const SIZE_AT = 10
const HEADER_BYTES = 14
const CHECKSUM_BYTES = 4
/** Well above the largest batch that fits a request. */
const BLOCK_BYTES_MAX = 256 * 1024 * 1024

export interface BlockCipher {
  readonly keyId: Buffer
  /** What `encrypt` adds to the size. */
  readonly overheadBytes: number
  encrypt(objectKey: string, context: Buffer, parts: readonly Buffer[]): Buffer[]
  decrypt(objectKey: string, context: Buffer, sealed: Buffer): Buffer | null
}

/**
 * - `archived`: the store has moved the object to a storage class that cannot be read immediately.
 * - `incompatible`: the object is intact, but needs another encryption key or Sluice version. That is a set-up error, not data
 *   loss.
 */
export type ObjectFault = 'missing' | 'corrupt' | 'archived' | 'incompatible'

export interface BlockReads {
  readBlocks(key: string, range?: ByteRange): Promise<Buffer[]>
  checkObject(key: string): Promise<number>
}

export interface BlockStore {
  readonly objects: ObjectStore
  readonly cipher: BlockCipher | null
  /** Without it, the caller's thread checks and decrypts the blocks. */
  readonly transfers?: BlockReads
}

/** An object is missing, corrupt, or cannot be decrypted. Repeating the read will not help. */
export class UnreadableObject extends Error {
  override readonly name = 'UnreadableObject'
  readonly objectKey: string
  readonly fault: ObjectFault

  constructor(objectKey: string, reason: string, fault: ObjectFault = 'corrupt') {
    super(`The object ${objectKey} ${reason}`)
    this.objectKey = objectKey
    this.fault = fault
  }
}

/** Whether the object is missing, corrupt or archived. False for a failure of the store or a set-up error. */
export function isLoss(error: unknown): error is UnreadableObject {
  return error instanceof UnreadableObject && error.fault !== 'incompatible'
}

/** For `catch`. */
export function nullIfLost(error: unknown): null {
  if (isLoss(error)) return null
  throw error
}

function contextOf(objectKey: string, position: number): Buffer {
  return Buffer.from(`${objectKey}@${position}`)
}

function checksumOf(block: Buffer, context: Buffer): number {
  return (crc32c(block, 0, block.length - CHECKSUM_BYTES) ^ crc32c(context, 0, context.length)) >>> 0
}

/** How much larger a block is than its content. */
export function envelopeBytes(cipher: BlockCipher | null): number {
  return HEADER_BYTES + (cipher?.overheadBytes ?? 0) + CHECKSUM_BYTES
}

/** Copies `parts` into the block that will be at `position` of the object. */
export function sealBlock(
  cipher: BlockCipher | null,
  objectKey: string,
  position: number,
  parts: readonly Buffer[],
): Buffer {
  const block = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, envelopeBytes(cipher)))
  sealInto(block, cipher, objectKey, position, parts)
  return block
}

/** Like `sealBlock`. It overwrites all of `block`, which has the size of the result. */
export function sealInto(
  block: Buffer,
  cipher: BlockCipher | null,
  objectKey: string,
  position: number,
  parts: readonly Buffer[],
): void {
  const context = contextOf(objectKey, position)
  let at = HEADER_BYTES
  for (const part of cipher?.encrypt(objectKey, context, parts) ?? parts) at += copyBytes(part, block, at)
  assert(at + CHECKSUM_BYTES === block.length, 'the payload fills its block')

  block.writeUInt32BE(MAGIC, 0)
  block.writeInt8(FORMAT_VERSION, VERSION_AT)
  block.writeInt8(Number(cipher !== null), IS_ENCRYPTED_AT)
  block.fill(cipher?.keyId ?? 0, KEY_ID_AT, SIZE_AT)
  block.writeUInt32BE(block.length - HEADER_BYTES - CHECKSUM_BYTES, SIZE_AT)
  block.writeUInt32BE(checksumOf(block, context), block.length - CHECKSUM_BYTES)
}

/** Yields the content of each block in `bytes`, which were read from `position` of the object. Throws `UnreadableObject`. */
export function* openBlocks(
  cipher: BlockCipher | null,
  objectKey: string,
  position: number,
  bytes: Buffer,
): Generator<Buffer> {
  let at = 0
  do {
    const block = checkedBlock(objectKey, position + at, bytes.subarray(at))
    yield contentOf(cipher, objectKey, position + at, block)
    at += block.length
  } while (at < bytes.length)
}

function checkedBlock(objectKey: string, position: number, rest: Buffer): Buffer {
  const unreadable = (reason: string): Error => new UnreadableObject(objectKey, reason)
  if (rest.length < HEADER_BYTES) throw unreadable(`is truncated at byte ${position + rest.length}`)
  if (rest.readUInt32BE(0) !== MAGIC) throw unreadable(`is corrupt at byte ${position}, or is not Sluice's`)

  const sizeBytes = HEADER_BYTES + rest.readUInt32BE(SIZE_AT) + CHECKSUM_BYTES
  if (sizeBytes > rest.length) throw unreadable(`is truncated or corrupt at byte ${position}`)
  const block = rest.subarray(0, sizeBytes)
  if (block.readUInt32BE(sizeBytes - CHECKSUM_BYTES) !== checksumOf(block, contextOf(objectKey, position)))
    throw unreadable(`is corrupt: the checksum of the block at byte ${position} differs`)

  const version = rest.readInt8(VERSION_AT)
  if (version === FORMAT_VERSION) return block
  const reason = `has format ${version}, and this version of Sluice reads only format ${FORMAT_VERSION}`
  throw new UnreadableObject(objectKey, reason, 'incompatible')
}

function contentOf(cipher: BlockCipher | null, objectKey: string, position: number, block: Buffer): Buffer {
  const unreadable = (reason: string): Error => new UnreadableObject(objectKey, reason, 'incompatible')
  const payload = block.subarray(HEADER_BYTES, -CHECKSUM_BYTES)
  const isEncrypted = block.readInt8(IS_ENCRYPTED_AT) !== 0
  if (cipher === null) {
    if (isEncrypted) throw unreadable('is encrypted, and no key was given')
    return payload
  }

  // Anyone who can write to the store could forge an object that is not encrypted.
  if (!isEncrypted) throw unreadable('is not encrypted, but a key was given')
  if (!block.subarray(KEY_ID_AT, SIZE_AT).equals(cipher.keyId))
    throw unreadable('is encrypted with another key')
  const content = cipher.decrypt(objectKey, contextOf(objectKey, position), payload)
  if (content === null) throw new UnreadableObject(objectKey, `was altered in the block at byte ${position}`)
  return content
}

/** Returns bytes that are not verified yet. */
export async function readRange(
  objects: ObjectStore,
  key: string,
  range?: ByteRange,
  scratch?: Buffer,
): Promise<Buffer> {
  const bytes = await objects.get(key, range, scratch).catch((error: unknown) => {
    if (!(error instanceof S3Error && error.code === ARCHIVED_CODE)) throw error
    throw new UnreadableObject(
      key,
      'is archived, and cannot be read until it is restored in the bucket',
      'archived',
    )
  })
  if (bytes === null) throw new UnreadableObject(key, 'is missing', 'missing')
  if (bytes.length < (range?.sizeBytes ?? 0)) throw new UnreadableObject(key, 'is truncated')
  return bytes
}

/** Reads an object, or a range of whole blocks of it. */
export async function readBlocks(
  { objects, cipher, transfers }: BlockStore,
  key: string,
  range?: ByteRange,
): Promise<Buffer[]> {
  if (transfers !== undefined)
    return await transfers.readBlocks(key, range && { position: range.position, sizeBytes: range.sizeBytes })
  return [...openBlocks(cipher, key, range?.position ?? 0, await readRange(objects, key, range))]
}

/** Verifies every block of an object, and returns the object's size. Throws `UnreadableObject`. */
export async function checkObject({ objects, cipher, transfers }: BlockStore, key: string): Promise<number> {
  if (transfers !== undefined) return await transfers.checkObject(key)
  const bytes = await readRange(objects, key)
  Array.from(openBlocks(cipher, key, 0, bytes))
  return bytes.length
}

/** Follows the block headers without reading any content. If a header was corrupt, a read of the returned range fails. */
export async function findLastBlock(objects: ObjectStore, key: string): Promise<ByteRange> {
  let last = { position: 0, sizeBytes: HEADER_BYTES }
  for (let position = 0; ; position += last.sizeBytes) {
    const header = await readRange(objects, key, { position, sizeBytes: HEADER_BYTES }).catch(nullIfLost)
    if (header === null || header.readUInt32BE(0) !== MAGIC) return last
    last = { position, sizeBytes: HEADER_BYTES + header.readUInt32BE(SIZE_AT) + CHECKSUM_BYTES }
    if (last.sizeBytes > BLOCK_BYTES_MAX) throw new UnreadableObject(key, `is corrupt at byte ${position}`)
  }
}

export function decodeObject<F extends Fields>(
  key: string,
  schema: Message<F>,
  blocks: Buffer[],
): StructValue<F> {
  const decoded = compile(schema, 0).decode(Buffer.concat(blocks))
  if (!decoded.ok) throw new UnreadableObject(key, `is malformed: ${decoded.error.message}`)
  return decoded.value
}

/**
 * Like `openBlocks`, but yields the error for a corrupt block, and continues. Finds the next block by its magic, because the
 * corrupt block's size may be wrong.
 */
export function* salvageBlocks(
  cipher: BlockCipher | null,
  objectKey: string,
  position: number,
  bytes: Buffer,
): Generator<Buffer | UnreadableObject> {
  for (let at = 0; at >= 0 && at < bytes.length;) {
    try {
      const [content] = openBlocks(cipher, objectKey, position + at, bytes.subarray(at))
      at += HEADER_BYTES + bytes.readUInt32BE(at + SIZE_AT) + CHECKSUM_BYTES
      yield content as Buffer
    } catch (error) {
      if (!isLoss(error)) throw error
      at = bytes.indexOf(MAGIC.toString(16), at + 1, 'hex')
      yield error
    }
  }
}
