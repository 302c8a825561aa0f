/**
 * The active controller's commands, from submission to response.
 *
 * Each command is decided at once against the image that includes all earlier commands, and its records are
 * appended as one batch. Batches that are written together share a sync and a round trip. If an append is
 * rolled back, its command and all later ones fail. A response is released when everything before it is
 * committed and applied.
 */
import { toError } from '../../common/errors.ts'
import { successorRecords } from '../../coordination/metadata/gateway-table.ts'
import { type Applied, apply } from '../../coordination/metadata/image/apply.ts'
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { MetadataRecord } from '../../coordination/metadata/record.ts'
import { asStored, type FinalizedLevels } from '../../coordination/metadata/record-versions.ts'
import { limits } from '../../runtime/limits.ts'
import { MetadataUnavailable, NotController } from './errors.ts'
import type { DecisionAppend } from './log/raft-log.ts'
import type { MetadataCommand } from './metadata-quorum.ts'

interface QueuedCommand {
  readonly command: MetadataCommand<unknown>
  readonly resolve: (reply: unknown) => void
  readonly reject: (error: Error) => void
}

/** A decided command. `endOffset` is the log end offset after its records. */
export interface DecidedCommand {
  readonly endOffset: number
  readonly change: {
    readonly image: MetadataImage
    readonly delta: MetadataDelta
    readonly sizeBytes: number
  } | null
  /** Releases the response. */
  readonly settle: () => void
  readonly reject: (error: Error) => void
}

export interface ProposalLog {
  endOffset(): number
  append(
    records: readonly MetadataRecord[],
    features: FinalizedLevels,
  ): {
    readonly appended: DecisionAppend
    readonly sizeBytes: number
  }
}

function applyCommand(image: MetadataImage, records: readonly MetadataRecord[]): Applied & { ok: true } {
  const applied = apply(
    image,
    records.map((record) => asStored(record, image.features)),
  )
  if (!applied.ok) throw new Error(`Cannot apply a command's record: ${JSON.stringify(applied.problem)}`)
  return applied
}

export class Proposals {
  readonly #log: ProposalLog
  /** The image including uncommitted commands. Null unless this node is active. */
  #image: MetadataImage | null = null
  #waiting: QueuedCommand[] = []
  #decided: DecidedCommand[] = []
  #failure: Error | null = null
  #isHeld = false

  constructor(log: ProposalLog) {
    this.#log = log
  }

  get isActive(): boolean {
    return this.#image !== null
  }

  /** Whether no command is about to be decided, and all decided ones are committed. */
  areCommitted(highWatermark: number): boolean {
    const isQuiet = this.#isHeld || this.#waiting.length === 0
    return isQuiet && (this.#decided.at(-1)?.endOffset ?? 0) <= highWatermark
  }

  /** Queues new commands until `release`. */
  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#decideWaiting()
  }

  /** Decides or queues the command. The caller has checked that this node leads. */
  submit<Reply>(command: MetadataCommand<Reply>): Promise<Reply> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    if (this.#waiting.length >= limits.quorumCommandsWaitingMax)
      return Promise.reject(new MetadataUnavailable())
    return new Promise<Reply>((resolve, reject) => {
      // The response comes from this command, so the cast is safe.
      this.#waiting.push({ command, resolve: resolve as (reply: unknown) => void, reject })
      this.#decideWaiting()
    })
  }

  /** Starts deciding commands. `image` must include everything that earlier leaders committed. */
  activate(image: MetadataImage): void {
    this.#image = image
    this.#decideWaiting()
  }

  /**
   * Committed commands still get their responses. Returns the uncommitted changes, whose outcome is unknown.
   */
  resign(highWatermark: number, leaderId: number): readonly DecidedCommand[] {
    this.#image = null
    const uncommitted = this.#decided.filter(({ endOffset }) => endOffset > highWatermark)
    this.#decided = this.#decided.filter(({ endOffset }) => endOffset <= highWatermark)
    for (const { change, reject } of uncommitted) if (change === null) reject(new NotController(leaderId))
    this.#rejectWaiting(new NotController(leaderId))
    return uncommitted.filter(({ change }) => change !== null)
  }

  /** The log rolled back to `fromOffset` on a full disk. Reverts the image to the last remaining change. */
  onRolledBack(fromOffset: number, committed: MetadataImage): void {
    const lost = this.#decided.filter(({ endOffset }) => endOffset > fromOffset)
    this.#decided = this.#decided.filter(({ endOffset }) => endOffset <= fromOffset)
    if (this.#image !== null)
      this.#image = this.#decided.findLast(({ change }) => change !== null)?.change?.image ?? committed
    // Later commands depended on the change that was rolled back.
    for (const { reject } of lost) reject(new MetadataUnavailable())
  }

  /** The next command if it is committed. The caller applies and settles it. */
  takeCommitted(highWatermark: number): DecidedCommand | null {
    const first = this.#decided[0]
    if (first === undefined || first.endOffset > highWatermark) return null
    this.#decided.shift()
    return first
  }

  /** Call after `takeCommitted` has freed capacity. */
  decideMore(): void {
    this.#decideWaiting()
  }

  /** Rejects all pending and future commands. */
  fail(error: Error): void {
    this.#failure ??= error
    this.#image = null
    for (const { reject } of this.#decided.splice(0)) reject(error)
    this.#rejectWaiting(error)
  }

  #rejectWaiting(error: Error): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }

  #decideWaiting(): void {
    while (!this.#isHeld && this.#image !== null && this.#decided.length < limits.quorumCommandsDecidedMax) {
      const waiting = this.#waiting.shift()
      if (waiting === undefined) return
      try {
        this.#decide(this.#image, waiting)
      } catch (error) {
        waiting.reject(toError(error))
      }
    }
  }

  #decide(image: MetadataImage, { command, resolve, reject }: QueuedCommand): void {
    const { records, reply } = command(image, this.#log.endOffset())
    const settle = (): void => resolve(reply)
    if (records.length === 0) {
      // The response depends on every earlier command, including those in a rollback that the log has not
      // reported yet.
      const endOffset = Math.max(this.#log.endOffset(), this.#decided.at(-1)?.endOffset ?? 0)
      this.#decided.push({ endOffset, change: null, settle, reject })
      return
    }
    const decided = applyCommand(image, records)
    // Many commands can stop or impair a gateway, so its successor is recorded here.
    const successors = successorRecords(image, decided.image)
    const all = [...records, ...successors]
    const applied = successors.length === 0 ? decided : applyCommand(image, all)
    const { appended, sizeBytes } = this.#log.append(all, image.features)
    if (appended === 'full') throw new MetadataUnavailable()
    if (appended === 'too-large') throw new Error('The records of one command exceed the maximum batch size')
    this.#image = applied.image
    const change = { image: applied.image, delta: applied.delta, sizeBytes }
    this.#decided.push({ endOffset: appended.endOffset, change, settle, reject })
  }
}
