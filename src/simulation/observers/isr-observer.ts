/**
 * Records the AlterPartition requests that leaders send to a controller on another node.
 *
 * A leader counts a proposed member from the moment it sends the request (KIP-497), whatever the outcome. The
 * observer does not change or delay traffic.
 */
import { peerCodec } from '../../broker/quorum/transport/peer-codec.ts'
import { compile } from '../../protocol/codec/compile.ts'
import { alterPartition } from '../../protocol/messages/alter-partition.ts'
import type { PeerNetwork } from '../../runtime/peers.ts'
import type { History } from '../history.ts'

/** The API key and version that precede a command's body. */
const HEAD_BYTES = 4

export class IsrObserver {
  readonly #history: History
  readonly #nowMs: () => number
  readonly #onProposed: () => void

  /** `onProposed` runs before a proposal is recorded. */
  constructor(history: History, nowMs: () => number, onProposed: () => void) {
    this.#history = history
    this.#nowMs = nowMs
    this.#onProposed = onProposed
  }

  /** Wraps `peers` to observe its calls. */
  tap(peers: PeerNetwork): PeerNetwork {
    return {
      openStream: (...args) => peers.openStream(...args),
      serve: (...args) => peers.serve(...args),
      call: (address, tls, request, deadlineMs) => {
        this.#record(request)
        return peers.call(address, tls, request, deadlineMs)
      },
      probe: (...args) => peers.probe(...args),
      close: () => peers.close(),
    }
  }

  #record(request: Buffer): void {
    const payload = peerCodec.decodeCommandRequest(request)?.payload
    if (payload === undefined || payload.length < HEAD_BYTES) return
    if (payload.readInt16BE(0) !== alterPartition.key) return
    const decoded = compile(alterPartition.request, payload.readInt16BE(2)).decode(payload, HEAD_BYTES)
    if (!decoded.ok) throw new Error(`Cannot decode an AlterPartition request: ${decoded.error.message}`)
    this.#onProposed()
    const atMs = this.#nowMs()
    for (const { topicId, partitions } of decoded.value.topics)
      for (const { partitionIndex, leaderEpoch, partitionEpoch, newIsrWithEpochs } of partitions)
        this.#history.proposals.push({
          atMs,
          topicId,
          partition: partitionIndex,
          leaderEpoch,
          partitionEpoch,
          isr: newIsrWithEpochs,
        })
  }
}
