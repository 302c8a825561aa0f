/**
 * Verifies the bucket in the background while this broker is the backup leader, within a budget of requests and bytes.
 *
 * Each round lists the objects, which finds the missing ones, and repairs what is known to be damaged. The rest of its time goes
 * to reading objects: in turn a new one, whose records the replicas still have, and the next one of a pass over all.
 */

import { messageOf } from '../../common/errors.ts'
import { backupLeaderOf } from '../../coordination/backup/backup-state.ts'
import { bucketEntry, type Verification } from '../../coordination/object-store/bucket-state.ts'
import { forEachInSlices, runInSlices, sortStrings } from '../../runtime/scheduling/slices.ts'
import { Pacer, pause } from '../../runtime/scheduling/waiting.ts'
import type { ObjectFault } from '../../storage/object-store/blocks.ts'
import { publishEntries } from '../object-store/bucket-commits.ts'
import { isRetryable, isSameProblem, RetryableBackupError } from '../object-store/errors.ts'
import { DamageTracker } from './damage-tracker.ts'
import type { BucketEnvironment } from './environment.ts'
import type { Reference, References } from './references.ts'

const POLL_MS = 250
/** A round lasts this many intervals of the writer marks, as long as the time between two sweeps. */
const INTERVALS_PER_ROUND = 10

export class Verifier {
  readonly #env: BucketEnvironment
  readonly #closed = new AbortController()
  readonly #requests: Pacer
  readonly #bytes: Pacer
  /** Null unless this broker leads. */
  #tracker: DamageTracker | null = null
  /** The references of the previous round. */
  #previous: ReadonlyMap<string, Reference> | null = null
  /** The new objects that are still to be read, oldest first. */
  #unread: string[] = []
  /** What the current pass need not read again. */
  readonly #readInPass = new Set<string>()
  #roundStartMs = Number.NEGATIVE_INFINITY
  /** Damage was found, or the round has failed, so the next one begins early. */
  #isUrgent = false
  #problem: string | null = null

  constructor(env: BucketEnvironment) {
    const { world, settings } = env.services
    this.#env = env
    this.#requests = new Pacer(world.clock, () => settings.number('object.store.verify.requests.per.second'))
    this.#bytes = new Pacer(world.clock, () => settings.number('object.store.verify.bytes.per.second'))
  }

  get tracker(): DamageTracker {
    this.#tracker ??= new DamageTracker(this.#env, (requestCount, sizeBytes) =>
      this.#pace(requestCount, sizeBytes),
    )
    return this.#tracker
  }

  get #isLeader(): boolean {
    const { quorum, config } = this.#env.services
    return !this.#closed.signal.aborted && backupLeaderOf(quorum.image) === config.nodeId
  }

  get #roundMs(): number {
    const { services, backups } = this.#env
    const passMs = services.settings.number('object.store.verify.interval.ms')
    const roundMs = backups.guard.intervalMs * (this.#isUrgent ? 1 : INTERVALS_PER_ROUND)
    return passMs < 0 ? roundMs : Math.max(POLL_MS, Math.min(roundMs, passMs))
  }

  async run(): Promise<void> {
    const { clock } = this.#env.services.world
    const { signal } = this.#closed
    for (; !signal.aborted; await pause(clock, POLL_MS, signal)) {
      if (!this.#isLeader) {
        this.#tracker = null
        // Another leader may begin a new pass meanwhile.
        this.#readInPass.clear()
      } else if (clock.monotonicMs() >= this.#roundStartMs + this.#roundMs)
        await this.#runRound().catch((error: unknown) => this.#onFailure(error))
    }
  }

  close(): void {
    this.#closed.abort()
  }

  /** For objects that another reader has found unreadable. Resolves when the status shows them. */
  async onDamageFound(faults: ReadonlyMap<string, ObjectFault>): Promise<void> {
    if (!this.#isLeader || faults.size === 0) return
    for (const [key, fault] of faults) this.tracker.note(key, fault)
    this.#isUrgent = true
    await this.tracker.publish()
  }

  async #pace(requestCount: number, sizeBytes: number): Promise<void> {
    const { signal } = this.#closed
    await this.#requests.wait(requestCount, signal)
    if (sizeBytes > 0) await this.#bytes.wait(sizeBytes, signal)
    if (!this.#isLeader) throw new RetryableBackupError('This broker is no longer the backup leader')
  }

  async #runRound(): Promise<void> {
    const { clock } = this.#env.services.world
    const { tracker } = this
    this.#roundStartMs = clock.monotonicMs()
    this.#isUrgent = false
    // However long the steps before it took, each step gets the time to advance.
    const timeBox = (): (() => boolean) => {
      const startMs = clock.monotonicMs()
      return () => clock.monotonicMs() < startMs + this.#roundMs
    }

    const references = await tracker.findMissing()
    await this.#queueNew(references)
    await tracker.publish()
    await tracker.repairAll(references, timeBox())
    if (references.byKey.size > 0) await this.#read(tracker, references, timeBox())
    this.#problem = null
  }

  /** A bucket may have millions of objects. */
  async #filterKeys(keys: Iterable<string>, isKept: (key: string) => boolean): Promise<string[]> {
    const kept: string[] = []
    await forEachInSlices(this.#env.services.world.clock, keys, (key) => {
      if (isKept(key)) kept.push(key)
    })
    return kept
  }

  async #queueNew({ byKey }: References): Promise<void> {
    const added = await this.#filterKeys(byKey.keys(), (key) => this.#previous?.has(key) === false)
    this.#unread = (await this.#filterKeys(this.#unread, (key) => byKey.has(key))).concat(added)
    this.#previous = byKey
  }

  async #read(tracker: DamageTracker, { byKey }: References, mayContinue: () => boolean): Promise<void> {
    const { services } = this.#env
    const passMs = services.settings.number('object.store.verify.interval.ms')
    if (passMs < 0) return
    let { cursor, startedMs, verifiedMs } = this.#duePass(passMs)
    const keys = await this.#filterKeys(byKey.keys(), (key) => cursor !== null && key > cursor)
    const ahead = (await runInSlices(services.world.clock, sortStrings(keys))).reverse()
    if (cursor === '') this.#readInPass.clear()
    const added = this.#unread
    const check = async (key: string | undefined): Promise<void> => {
      if (key === undefined || this.#readInPass.has(key) || tracker.has(key)) return
      if (!(await tracker.check(key, byKey.get(key) as Reference))) this.#isUrgent = true
      if (cursor !== null) this.#readInPass.add(key)
    }

    try {
      while (ahead.length + added.length > 0 && mayContinue()) {
        await check(ahead.at(-1))
        cursor = ahead.pop() ?? cursor
        await check(added.at(-1))
        added.pop()
      }
    } finally {
      if (cursor !== null && ahead.length === 0) {
        cursor = null
        verifiedMs = startedMs
      }
      // The damage first, so that the next leader does not continue behind an object that it has not heard of.
      if (this.#isUrgent) await tracker.publish()
      await publishEntries(services, { verification: { cursor, startedMs, verifiedMs } })
    }
  }

  /** The pass in the metadata, or a new one if it is time. */
  #duePass(passMs: number): Verification {
    const { quorum, world } = this.#env.services
    const last = bucketEntry(quorum.image, 'verification')
    const nowMs = world.clock.wallMs()
    if (last !== null && (last.cursor !== null || Math.abs(nowMs - last.startedMs) < passMs)) return last
    return { cursor: '', startedMs: nowMs, verifiedMs: last?.verifiedMs ?? null }
  }

  #onFailure(error: unknown): void {
    this.#isUrgent = true
    if (!this.#isLeader || isRetryable(error) || isSameProblem(messageOf(error), this.#problem)) return
    this.#problem = messageOf(error)
    this.#env.services.world.log.warn(
      `The verification of the bucket is interrupted; retrying. ${this.#problem}`,
    )
  }
}
