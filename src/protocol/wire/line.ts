/**
 * Converts one input line of `sluice wire decode` or `sluice wire encode`.
 *
 * Decoding turns `{"api","version","kind","hex"}` into `{"api","version","kind","json"}`, and encoding does
 * the reverse. Frames also have a header, and control records a key. Invalid input produces `{"error"}` and
 * never throws.
 */
import { compile } from '../codec/compile.ts'
import { type Json, type JsonObject, messageFromJson, messageToJson } from '../codec/json.ts'
import { Reader } from '../codec/reader.ts'
import { Writer } from '../codec/writer.ts'
import { requestHeaderVersion, responseHeaderVersion } from '../header.ts'
import { requestHeader, responseHeader } from '../header-schemas.ts'
import { apiByName } from '../messages/index.ts'
import { readRecordSet } from '../records/record-set.ts'
import { hasVersion, type Message } from '../schema/message.ts'
import { EncodeError, WireFault } from '../wire-error.ts'
import { type Encoding, encodings } from './kinds.ts'
import { recordSetFromJson, recordSetToJson } from './records-json.ts'

export type WireMode = 'decode' | 'encode'

/** The decompression limit for each batch in a `records` line. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024
const FRAME_VERSION = 1

/** Returns the output line, without a newline. */
export function wireLine(mode: WireMode, line: string): string {
  try {
    const given = parsed(line)
    return JSON.stringify(mode === 'decode' ? decoded(given) : encoded(given))
  } catch (error) {
    if (error instanceof WireFault) return JSON.stringify({ error: error.error.message })
    if (error instanceof EncodeError) return JSON.stringify({ error: error.message })
    throw error
  }
}

function fault(message: string): WireFault {
  return new WireFault('json', message, 0)
}

function parsed(line: string): JsonObject {
  let json: Json
  try {
    json = JSON.parse(line)
  } catch {
    throw fault('the line is not valid JSON')
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw fault('the line is not a JSON object')
  return json as JsonObject
}

/** The message type that a line names. */
interface LineType {
  readonly kind: string
  readonly api: string
  readonly version: number
}

function lineTypeOf(given: JsonObject): LineType {
  const { kind, api, version } = given
  if (typeof kind !== 'string') throw fault('kind is missing')
  if (typeof api !== 'string') throw fault('api is missing')
  if (typeof version !== 'number' || !Number.isInteger(version)) throw fault('version is missing')
  return { kind, api, version }
}

function hexOf(given: JsonObject): Buffer {
  const { hex } = given
  if (typeof hex !== 'string' || !/^([0-9a-f]{2})*$/i.test(hex)) throw fault('hex is missing or invalid')
  return Buffer.from(hex, 'hex')
}

function encodingOf({ kind, api, version }: LineType): Encoding {
  const ofKind = encodings.get(kind)
  if (ofKind === undefined) throw fault(`unknown kind ${kind}`)
  const encoding = ofKind.get(api)
  if (encoding === undefined) throw fault(`unknown ${kind} ${api}`)
  requireVersion(encoding.message, version)
  return encoding
}

function requireVersion(message: Message, version: number): void {
  if (!hasVersion(message, version)) throw fault(`${message.name} has no version ${version}`)
}

function decoded(given: JsonObject): JsonObject {
  if (given.kind === 'records') {
    const set = readRecordSet(hexOf(given), DECOMPRESSED_BYTES_MAX)
    if (!set.ok) throw fault(set.error.message)
    return { api: given.api ?? null, kind: given.kind, json: recordSetToJson(set.value) }
  }
  const lineType = lineTypeOf(given)
  const reader = new Reader(hexOf(given))
  if (lineType.kind === 'request-frame' || lineType.kind === 'response-frame')
    return decodedFrame(lineType, reader)
  const encoding = encodingOf(lineType)
  readPrefix(encoding, lineType.version, reader)
  return { ...lineType, json: decodedMessage(encoding.message, lineType.version, reader, true) }
}

/** Decodes a message and advances the reader. With `isLast`, trailing bytes are an error. */
function decodedMessage(message: Message, version: number, reader: Reader, isLast: boolean): JsonObject {
  const read = compile(message, version).decode(reader.buffer, reader.position)
  if (!read.ok)
    throw new WireFault(read.error.reason, `${read.error.message} at byte ${read.error.position}`, 0)
  reader.position = read.position
  if (isLast && reader.remaining > 0) throw fault(`${reader.remaining} trailing bytes after the message`)
  return messageToJson(message, version, read.value)
}

function readPrefix({ prefix, id, message }: Encoding, version: number, reader: Reader): void {
  const expect = (what: string, found: number, wanted: number): void => {
    if (found !== wanted) throw fault(`${message.name}: found ${what} ${found}, expected ${wanted}`)
  }
  if (prefix === 'version') expect('version', reader.int16(), version)
  if (prefix === 'key') expect('record type', reader.int16(), id)
  if (prefix === 'frame') {
    expect('frame version', reader.uvarint(), FRAME_VERSION)
    expect('record type', reader.uvarint(), id)
    expect('version', reader.uvarint(), version)
  }
}

/** The schemas of a frame: header and body. */
function frameOf({ kind, api: name, version }: LineType) {
  const api = apiByName(name)
  if (api === undefined) throw fault(`unknown API ${name}`)
  requireVersion(api.request, version)
  return kind === 'request-frame'
    ? { header: requestHeader, headerVersion: requestHeaderVersion(api, version), body: api.request }
    : { header: responseHeader, headerVersion: responseHeaderVersion(api, version), body: api.response }
}

function decodedFrame(lineType: LineType, reader: Reader): JsonObject {
  const { header, headerVersion, body } = frameOf(lineType)
  const sizeBytes = reader.int32()
  if (sizeBytes !== reader.remaining)
    throw fault(`the frame declares ${sizeBytes} bytes but has ${reader.remaining}`)
  const headerJson = decodedMessage(header, headerVersion, reader, false)
  return {
    ...lineType,
    headerVersion,
    header: headerJson,
    json: decodedMessage(body, lineType.version, reader, true),
  }
}

function encoded(given: JsonObject): JsonObject {
  if (given.kind === 'records') {
    const bytes = recordSetFromJson(given.json ?? given)
    return { api: given.api ?? null, kind: given.kind, hex: bytes.toString('hex') }
  }
  const lineType = lineTypeOf(given)
  const writer = new Writer()
  if (lineType.kind === 'request-frame' || lineType.kind === 'response-frame') {
    const { header, headerVersion, body } = frameOf(lineType)
    writer.int32(0, 'size')
    write(header, headerVersion, given.header, writer)
    write(body, lineType.version, given.json, writer)
    writer.patchInt32(0, writer.sizeBytes - 4)
  } else {
    const encoding = encodingOf(lineType)
    writePrefix(encoding, lineType.version, writer)
    write(encoding.message, lineType.version, given.json, writer)
  }
  return { ...lineType, hex: writer.finishFlat().toString('hex') }
}

function write(message: Message, version: number, json: Json | undefined, writer: Writer): void {
  if (json === undefined) throw fault(`the JSON of ${message.name} is missing`)
  compile(message, version).encode(messageFromJson(message, version, json), writer)
}

function writePrefix({ prefix, id, message }: Encoding, version: number, writer: Writer): void {
  if (prefix === 'version') writer.int16(version, message.name)
  if (prefix === 'key') writer.int16(id, message.name)
  if (prefix === 'frame') {
    writer.uvarint(FRAME_VERSION)
    writer.uvarint(id)
    writer.uvarint(version)
  }
}
