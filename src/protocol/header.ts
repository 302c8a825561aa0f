/**
 * Encodes and decodes headers and complete frames (size, header, body).
 *
 * A flexible version uses request header 2 and response header 1. Other versions use 1 and 0. ApiVersions
 * always uses response header 0, because the client does not know the broker's versions yet (KIP-511). The
 * client id keeps its int16 length in header 2, so that it can be read from any request.
 */
import { compile } from './codec/compile.ts'
import { Reader } from './codec/reader.ts'
import { Writer } from './codec/writer.ts'
import { apiByKey } from './messages/index.ts'
import type { Fields, RecordsRegion, StructInput, StructValue } from './schema/field.ts'
import { type Api, hasVersion, isFlexible } from './schema/message.ts'
import { catchWireFault, type Decoded, WireFault } from './wire-error.ts'

const API_VERSIONS_KEY = 18

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
}

/** -1 if the frame is too short to have one. */
export function peekApiKey(frame: Buffer): number {
  return frame.length < 2 ? -1 : frame.readInt16BE(0)
}

export function requestHeaderVersion(api: Api, version: number): 1 | 2 {
  return isFlexible(api, version) ? 2 : 1
}

export function responseHeaderVersion(api: Api, version: number): 0 | 1 {
  return isFlexible(api, version) && api.key !== API_VERSIONS_KEY ? 1 : 0
}

/**
 * Decodes the header of a request frame without its size prefix. The body starts at the returned `position`.
 *
 * An unknown API key is an error. An unknown version is not, because ApiVersions needs a response at any
 * version: the header is decoded as for the nearest known version, and the caller must check `apiVersion`.
 */
export function decodeRequestHeader(frame: Buffer): Decoded<RequestHeader> {
  return catchWireFault(() => {
    const reader = new Reader(frame)
    const apiKey = reader.int16()
    const apiVersion = reader.int16()
    const correlationId = reader.int32()
    const api = apiByKey(apiKey)
    if (api === undefined) throw new WireFault('unknown-api', `unknown API key ${apiKey}`, 0)
    const length = reader.length16()
    const clientId = length < 0 ? null : reader.string(length)
    if (requestHeaderVersion(api, apiVersion) === 2) skipTags(reader)
    return { ok: true, value: { apiKey, apiVersion, correlationId, clientId }, position: reader.position }
  })
}

/** Headers have no known tags, so all are skipped, subject to the limits. */
function skipTags(reader: Reader): void {
  for (let left = reader.tagCount(); left > 0; left--) {
    reader.uvarint()
    reader.position = reader.tagEnd()
  }
}

/** Encodes a response frame with its size prefix. Throws `EncodeError`. */
export function encodeResponse<Q extends Fields, R extends Fields, Region extends RecordsRegion = never>(
  api: Api<Q, R>,
  version: number,
  correlationId: number,
  body: StructInput<R>,
): (Buffer | NoInfer<Region>)[] {
  const writer = new Writer()
  writer.int32(0, 'size')
  writer.int32(correlationId, 'correlationId')
  if (responseHeaderVersion(api, version) === 1) writer.uvarint(0)
  compile(api.response, version).encode(body, writer)
  writer.patchInt32(0, writer.sizeBytes - 4)
  return writer.finish<Region>()
}

/** Encodes a request frame with its size prefix. */
export function encodeRequest<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  version: number,
  correlationId: number,
  clientId: string | null,
  body: StructInput<Q>,
): Buffer[] {
  const writer = new Writer()
  writer.int32(0, 'size')
  writer.int16(api.key, 'apiKey')
  writer.int16(version, 'apiVersion')
  writer.int32(correlationId, 'correlationId')
  if (clientId === null) writer.int16(-1, 'clientId')
  else writer.text16(clientId, 'clientId')
  if (requestHeaderVersion(api, version) === 2) writer.uvarint(0)
  compile(api.request, version).encode(body, writer)
  writer.patchInt32(0, writer.sizeBytes - 4)
  return writer.finish()
}

/** Decodes a response frame without its size prefix. */
export function decodeResponse<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  version: number,
  frame: Buffer,
): Decoded<{ readonly correlationId: number; readonly body: StructValue<R> }> {
  return catchWireFault(() => {
    if (!hasVersion(api, version)) throw new WireFault('unknown-version', `${api.name} ${version}`, 0)
    const reader = new Reader(frame)
    const correlationId = reader.int32()
    if (responseHeaderVersion(api, version) === 1) skipTags(reader)
    const body = compile(api.response, version).decode(frame, reader.position)
    if (!body.ok) return body
    return { ok: true, value: { correlationId, body: body.value }, position: body.position }
  })
}
