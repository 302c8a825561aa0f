/**
 * The frames that quorum nodes exchange, and the codec's interface. A standalone node never loads the codec.
 */
import type { HistoryClaim, Holdings } from '../../../coordination/cluster-history.ts'
import type { RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'
import type { PeerTls } from '../../../runtime/peers.ts'
import type { NodeVersions } from './peer-versions.ts'

/** Identifies the sender of a stream or a command. */
export interface Hello {
  readonly clusterId: string
  readonly sender: ReplicaKey
  /** Absent in a command. A stream without it is refused as too old. */
  readonly versions?: NodeVersions
  /** Absent in a command. A peer that sends it accepts clock frames. */
  readonly clock?: ClockReading
  /** Absent in a command, and while the node has no metadata log. */
  readonly holdings?: Holdings
}

/** A node's wall clock at the time of sending. */
export interface ClockReading {
  readonly wallMs: number
  /** A majority of the nodes has agreed with this clock. */
  readonly isConfirmed: boolean
  /** How far this clock is ahead of the last time that its node saw confirmed, or 0 if they agree. */
  readonly jumpMs: number
}

/** Provides this node's clock, and receives those of its peers. */
export interface ClockExchange {
  read(): ClockReading
  onPeerReading(nodeId: number, reading: ClockReading): void
}

export type PeerFrame = { readonly claim?: HistoryClaim } & (
  | { readonly type: 'hello'; readonly hello: Hello }
  | { readonly type: 'raft'; readonly message: RaftMessage }
  | { readonly type: 'clock'; readonly clock: ClockReading }
)

/** Decides which peers and messages reach Raft. */
export interface PeerGate {
  /** Sent with every frame, because it changes while a stream is open. */
  readonly claim: HistoryClaim
  /** Returns the reason to disconnect the peer, or null. */
  review(hello: Hello, claim: HistoryClaim, isDialled: boolean): string | null
  admits(message: RaftMessage, claim: HistoryClaim): boolean
}

export interface CommandRequest {
  readonly sender: Hello
  readonly payload: Buffer
}

export type CommandReply =
  | { readonly type: 'response'; readonly payload: Buffer }
  | { readonly type: 'not-controller'; readonly leaderId: number; readonly epoch: number }
  | { readonly type: 'failed'; readonly reason: string }

/** What this node needs for every peer session. */
export interface PeerContext {
  readonly hello: Hello & { readonly versions: NodeVersions }
  readonly codec: PeerCodec
  readonly gate: PeerGate
  readonly tls: PeerTls | null
  readonly clocks?: ClockExchange | undefined
  readonly holdings?: () => Holdings
}

/** Malformed or invalid input decodes to null. */
export interface PeerCodec {
  encodeHello(hello: Hello, claim?: HistoryClaim): Buffer
  encodeMessage(message: RaftMessage, claim?: HistoryClaim): Buffer
  encodeClock(reading: ClockReading, claim?: HistoryClaim): Buffer
  decodeFrame(bytes: Buffer): PeerFrame | null
  encodeCommandRequest(request: CommandRequest): Buffer
  decodeCommandRequest(bytes: Buffer): CommandRequest | null
  encodeCommandReply(reply: CommandReply): Buffer
  decodeCommandReply(bytes: Buffer): CommandReply | null
}

const throwStandalone = (): never => {
  throw new Error('A standalone node has no peers')
}

/** For a standalone node. */
export const noCodec: PeerCodec = {
  encodeHello: throwStandalone,
  encodeMessage: throwStandalone,
  encodeClock: throwStandalone,
  decodeFrame: throwStandalone,
  encodeCommandRequest: throwStandalone,
  decodeCommandRequest: throwStandalone,
  encodeCommandReply: throwStandalone,
  decodeCommandReply: throwStandalone,
}
