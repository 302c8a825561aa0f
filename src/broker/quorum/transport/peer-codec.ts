/**
 * Encodes and decodes the messages of `quorum.proto`.
 *
 * Bodies (batches, snapshot chunks, commands) are copied once when sent and never when received. A malformed
 * frame, or one with corrupt or non-contiguous batches, decodes to null.
 */
import protobuf from 'protobufjs/light.js'
import { totalBytes } from '../../../common/collections/total-bytes.ts'
import {
  decodeHistory,
  encodeHistory,
  type HistoryClaim,
  type Holdings,
} from '../../../coordination/cluster-history.ts'
import type { LogEnd, RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'
import type { PeerAddress } from '../../../runtime/peers.ts'
import { checkedSpans } from '../log/metadata-batches.ts'
import { PeerFields } from './peer-fields.ts'
import type {
  ClockReading,
  CommandReply,
  CommandRequest,
  Hello,
  PeerCodec,
  PeerFrame,
} from './peer-frames.ts'
import { PEER_PACKAGE, peerMessages } from './peer-messages.ts'
import type { NodeVersions, VersionRange } from './peer-versions.ts'

const NO_LEADER = -1
const BYTES_WIRE_TYPE = 2
const PORT_MAX = 65_535

/** Built on first use. */
let root: protobuf.Root | null = null
/** A lookup by path costs as much as decoding a small message. */
const types = new Map<string, protobuf.Type>()

function typeOf(name: string): protobuf.Type {
  const known = types.get(name)
  if (known !== undefined) return known
  root ??= protobuf.Root.fromJSON(peerMessages)
  const type = root.lookupType(`${PEER_PACKAGE}.${name}`)
  types.set(name, type)
  return type
}

type Fields = Readonly<Record<string, unknown>>

function encodedAs(type: protobuf.Type, fields: Fields): Uint8Array {
  return type.encode(fields).finish()
}

/** The tag and length of a length-delimited field. */
function fieldHead(type: protobuf.Type, name: string, sizeBytes: number): Uint8Array {
  const id = type.fields[name]?.id
  if (id === undefined) throw new Error(`${type.name} has no field ${name}`)
  return protobuf.Writer.create()
    .uint32((id << 3) | BYTES_WIRE_TYPE)
    .uint32(sizeBytes)
    .finish()
}

/** Appends the bodies to `head` as fields of `type`, without copying them yet. */
function withBodies(
  type: protobuf.Type,
  head: Uint8Array,
  name: string,
  bodies: readonly Buffer[],
): Uint8Array[] {
  return [head, ...bodies.flatMap((body) => [fieldHead(type, name, body.length), body])]
}

/** Wraps an encoded message in a QuorumMessage. */
function frame(name: string, parts: readonly Uint8Array[], claim: HistoryClaim | undefined): Buffer {
  const type = typeOf('QuorumMessage')
  const fields = claim && {
    claim: { ...claim, history: claim.history === null ? '' : encodeHistory(claim.history) },
  }
  return Buffer.concat([fieldHead(type, name, totalBytes(parts)), ...parts, encodedAs(type, fields ?? {})])
}

/** The first frame in each direction of a stream. */
function encodeHello(hello: Hello, claim?: HistoryClaim): Buffer {
  return frame('hello', [encodedAs(typeOf('Hello'), { ...hello })], claim)
}

function encodeClock(reading: ClockReading, claim?: HistoryClaim): Buffer {
  return frame('clock', [encodedAs(typeOf('ClockReading'), { ...reading })], claim)
}

function encodeMessage(message: RaftMessage, claim?: HistoryClaim): Buffer {
  const framed = (name: string, parts: readonly Uint8Array[]): Buffer => frame(name, parts, claim)
  switch (message.type) {
    case 'append-request': {
      const type = typeOf('AppendRequest')
      const { epoch, leaderId, previous, highWatermark, round } = message
      const head = encodedAs(type, { epoch, leaderId, previous, highWatermark, round })
      return framed('appendRequest', withBodies(type, head, 'batches', message.batches))
    }
    case 'snapshot-chunk': {
      const type = typeOf('SnapshotChunk')
      const { epoch, leaderId, snapshot, position, isLast } = message
      const head = encodedAs(type, { epoch, leaderId, snapshot, position, isLast })
      return framed('snapshotChunk', withBodies(type, head, 'bytes', [message.bytes]))
    }
    case 'vote-request':
      return framed('voteRequest', [encodedAs(typeOf('VoteRequest'), { ...message })])
    case 'vote-response':
      return framed('voteResponse', [encodedAs(typeOf('VoteResponse'), withLeader(message))])
    case 'append-response': {
      const { outcome, ...rest } = message
      const { kind } = outcome
      return framed('appendResponse', [encodedAs(typeOf('AppendResponse'), { ...rest, [kind]: outcome })])
    }
    case 'snapshot-response':
      return framed('snapshotResponse', [encodedAs(typeOf('SnapshotResponse'), { ...message })])
    case 'attach':
      return framed('attach', [encodedAs(typeOf('Attach'), { ...message })])
    case 'leader-hint':
      return framed('leaderHint', [encodedAs(typeOf('LeaderHint'), withLeader(message))])
    case 'take-over':
      return framed('takeOver', [encodedAs(typeOf('TakeOver'), { ...message })])
  }
}

function withLeader<M extends { readonly leaderId: number | null }>(message: M): Fields {
  return { ...message, leaderId: message.leaderId ?? NO_LEADER }
}

function decodeFrame(bytes: Buffer): PeerFrame | null {
  return attempt(() => {
    const fields = PeerFields.of(typeOf('QuorumMessage'), bytes)
    const name = fields.chosen('message')
    if (name === null) return null
    const inner = fields.message(name)
    const claim = fields.has('claim') ? { claim: claimOf(fields.message('claim')) } : {}
    if (name === 'hello') return { type: 'hello', hello: helloOf(inner), ...claim }
    if (name === 'clock') return { type: 'clock', clock: clockOf(inner), ...claim }
    const message = decodeRaftMessage(name, inner)
    return message === null ? null : { type: 'raft', message, ...claim }
  })
}

/** Any exception while decoding means a malformed frame. */
function attempt<T>(decode: () => T): T | null {
  try {
    return decode()
  } catch {
    return null
  }
}

function helloOf(fields: PeerFields): Hello {
  const versions = fields.has('versions') ? { versions: nodeVersionsOf(fields.message('versions')) } : {}
  const clock = fields.has('clock') ? { clock: clockOf(fields.message('clock')) } : {}
  return {
    clusterId: fields.text('clusterId'),
    sender: keyOf(fields.message('sender')),
    ...versions,
    ...clock,
    ...(fields.has('holdings') && { holdings: holdingsOf(fields.message('holdings')) }),
  }
}

function holdingsOf(fields: PeerFields): Holdings {
  return {
    partitionCount: fields.count('partitionCount'),
    recordCount: fields.count('recordCount'),
    newestRecordMs: fields.int('newestRecordMs'),
    isComplete: fields.flag('isComplete'),
    awaitsVoters: fields.flag('awaitsVoters'),
  }
}

function clockOf(fields: PeerFields): ClockReading {
  return {
    wallMs: fields.int('wallMs'),
    isConfirmed: fields.flag('isConfirmed'),
    jumpMs: fields.int('jumpMs'),
  }
}

function nodeVersionsOf(fields: PeerFields): NodeVersions {
  return {
    release: fields.text('release'),
    protocol: rangeOf(fields.message('protocol')),
    apis: fields.messages('apis').map((api) => ({ key: api.count('key'), ...rangeOf(api) })),
    features: fields
      .messages('features')
      .map((feature) => ({ name: feature.text('name'), ...rangeOf(feature) })),
  }
}

function rangeOf(fields: PeerFields): VersionRange {
  return { min: fields.count('min'), max: fields.count('max') }
}

function claimOf(fields: PeerFields): HistoryClaim {
  const history = fields.text('history')
  return {
    history: history === '' ? null : decodeHistory(history),
    isCommitted: fields.flag('isCommitted'),
    hasLeader: fields.flag('hasLeader'),
  }
}

function keyOf(fields: PeerFields): ReplicaKey {
  return { id: fields.count('id'), directoryId: fields.text('directoryId') }
}

function logEndOf(fields: PeerFields): LogEnd {
  return { endOffset: fields.count('endOffset'), epoch: fields.count('epoch') }
}

function leaderOf(fields: PeerFields): number | null {
  const id = fields.int('leaderId')
  return id < 0 ? null : id
}

/** Absent if the sender does not know the address, or predates the field. */
function leaderAtOf(fields: PeerFields): { readonly leaderAt?: PeerAddress } {
  if (!fields.has('leaderAt')) return {}
  const address = fields.message('leaderAt')
  const host = address.text('host')
  const port = address.count('port')
  if (host === '' || port > PORT_MAX) throw new Error('leaderAt is not a valid address')
  return { leaderAt: { host, port } }
}

function decodeRaftMessage(name: string, fields: PeerFields): RaftMessage | null {
  const epoch = fields.count('epoch')
  switch (name) {
    case 'voteRequest':
      return {
        type: 'vote-request',
        epoch,
        isPreVote: fields.flag('isPreVote'),
        candidate: keyOf(fields.message('candidate')),
        voter: keyOf(fields.message('voter')),
        log: logEndOf(fields.message('log')),
        isTransfer: fields.flag('isTransfer'),
      }
    case 'voteResponse':
      return {
        type: 'vote-response',
        epoch,
        isPreVote: fields.flag('isPreVote'),
        voter: keyOf(fields.message('voter')),
        granted: fields.flag('granted'),
        leaderId: leaderOf(fields),
      }
    case 'appendRequest':
      return appendRequestOf(epoch, fields)
    case 'appendResponse':
      return appendResponseOf(epoch, fields)
    case 'snapshotChunk':
      return {
        type: 'snapshot-chunk',
        epoch,
        leaderId: fields.count('leaderId'),
        snapshot: logEndOf(fields.message('snapshot')),
        position: fields.count('position'),
        bytes: fields.bytes('bytes'),
        isLast: fields.flag('isLast'),
      }
    case 'snapshotResponse':
      return {
        type: 'snapshot-response',
        epoch,
        replica: keyOf(fields.message('replica')),
        snapshot: logEndOf(fields.message('snapshot')),
        nextPosition: fields.count('nextPosition'),
        installed: fields.flag('installed'),
      }
    case 'attach':
      return {
        type: 'attach',
        epoch,
        replica: keyOf(fields.message('replica')),
        log: logEndOf(fields.message('log')),
      }
    case 'leaderHint':
      return { type: 'leader-hint', epoch, leaderId: leaderOf(fields), ...leaderAtOf(fields) }
    case 'takeOver':
      return { type: 'take-over', epoch, leaderId: fields.count('leaderId') }
    default:
      return null
  }
}

function appendRequestOf(epoch: number, fields: PeerFields): RaftMessage | null {
  const previous = logEndOf(fields.message('previous'))
  const batches = fields.bytesList('batches')
  const spans = checkedSpans(batches)
  if (spans === null) return null
  const first = spans[0]
  const last = spans.at(-1)
  if (first !== undefined && (first.baseOffset !== previous.endOffset || first.epoch < previous.epoch))
    return null
  if (last !== undefined && last.epoch > epoch) return null
  return {
    type: 'append-request',
    epoch,
    leaderId: fields.count('leaderId'),
    previous,
    spans,
    batches,
    highWatermark: fields.count('highWatermark'),
    round: fields.count('round'),
  }
}

function appendResponseOf(epoch: number, fields: PeerFields): RaftMessage | null {
  const kind = fields.chosen('outcome')
  if (kind !== 'accepted' && kind !== 'diverged') return null
  const outcome = fields.message(kind)
  return {
    type: 'append-response',
    epoch,
    replica: keyOf(fields.message('replica')),
    round: fields.count('round'),
    outcome:
      kind === 'accepted'
        ? { kind, endOffset: outcome.count('endOffset') }
        : { kind, log: logEndOf(outcome.message('log')) },
    appliedOffset: fields.count('appliedOffset'),
  }
}

function encodeCommandRequest({ sender, payload }: CommandRequest): Buffer {
  const type = typeOf('CommandRequest')
  return Buffer.concat(withBodies(type, encodedAs(type, { sender }), 'payload', [payload]))
}

function decodeCommandRequest(bytes: Buffer): CommandRequest | null {
  return attempt(() => {
    const fields = PeerFields.of(typeOf('CommandRequest'), bytes)
    return { sender: helloOf(fields.message('sender')), payload: fields.bytes('payload') }
  })
}

function encodeCommandReply(reply: CommandReply): Buffer {
  const type = typeOf('CommandReply')
  switch (reply.type) {
    case 'response':
      return Buffer.concat(withBodies(type, new Uint8Array(0), 'payload', [reply.payload]))
    case 'not-controller': {
      const { leaderId, epoch } = reply
      return Buffer.from(encodedAs(type, { notController: { leaderId, epoch } }))
    }
    case 'failed':
      return Buffer.from(encodedAs(type, { failed: { reason: reply.reason } }))
  }
}

function decodeCommandReply(bytes: Buffer): CommandReply | null {
  return attempt((): CommandReply | null => {
    const fields = PeerFields.of(typeOf('CommandReply'), bytes)
    switch (fields.chosen('outcome')) {
      case 'payload':
        return { type: 'response', payload: fields.bytes('payload') }
      case 'notController': {
        const hint = fields.message('notController')
        return { type: 'not-controller', leaderId: hint.int('leaderId'), epoch: hint.count('epoch') }
      }
      case 'failed':
        return { type: 'failed', reason: fields.message('failed').text('reason') }
      default:
        return null
    }
  })
}

export const peerCodec: PeerCodec = {
  encodeHello,
  encodeMessage,
  encodeClock,
  decodeFrame,
  encodeCommandRequest,
  decodeCommandRequest,
  encodeCommandReply,
  decodeCommandReply,
}
