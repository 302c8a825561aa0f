/**
 * What travels between nodes, and the codec that spells it.
 *
 * The codec is loaded by nodes that have peers: one that is alone never carries what it takes to speak to others.
 */
import type { HistoryClaim } from '../../../coordination/cluster-history.ts'
import type { RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'
import type { PeerTls } from '../../../runtime/peers.ts'

/** Who opens a stream or sends a command. */
export interface Hello {
  readonly clusterId: string
  readonly sender: ReplicaKey
}

export type PeerFrame = { readonly claim?: HistoryClaim } & (
  | { readonly type: 'hello'; readonly hello: Hello }
  | { readonly type: 'raft'; readonly message: RaftMessage }
)

/** Decides which peers and messages reach Raft. A null claim comes from Sluice 0.1.0. */
export interface PeerGate {
  /** Sent with every frame, because it changes while a stream is open. */
  readonly claim: HistoryClaim
  /** Returns the reason to disconnect the peer, or null. */
  review(hello: Hello, claim: HistoryClaim | null, isDialled: boolean): string | null
  admits(message: RaftMessage, claim: HistoryClaim | null): boolean
}

export interface CommandRequest {
  readonly sender: Hello
  readonly payload: Buffer
}

export type CommandReply =
  | { readonly type: 'answer'; readonly payload: Buffer }
  | { readonly type: 'not-controller'; readonly leaderId: number; readonly epoch: number }
  | { readonly type: 'failed'; readonly reason: string }

/** What a node brings to every conversation with others. */
export interface PeerVoice {
  readonly hello: Hello
  readonly codec: PeerCodec
  readonly gate: PeerGate
  readonly tls: PeerTls | null
}

/** Bytes that cannot be read, or must not be believed, decode to null. */
export interface PeerCodec {
  encodeHello(hello: Hello, claim?: HistoryClaim): Buffer
  encodeMessage(message: RaftMessage, claim?: HistoryClaim): Buffer
  decodeFrame(bytes: Buffer): PeerFrame | null
  encodeCommandRequest(request: CommandRequest): Buffer
  decodeCommandRequest(bytes: Buffer): CommandRequest | null
  encodeCommandReply(reply: CommandReply): Buffer
  decodeCommandReply(bytes: Buffer): CommandReply | null
}

const alone = (): never => {
  throw new Error('this node has nobody to speak to')
}

/** For a node that is alone. */
export const noCodec: PeerCodec = {
  encodeHello: alone,
  encodeMessage: alone,
  decodeFrame: alone,
  encodeCommandRequest: alone,
  decodeCommandRequest: alone,
  encodeCommandReply: alone,
  decodeCommandReply: alone,
}
