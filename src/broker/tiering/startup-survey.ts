/**
 * Before a broker joins the cluster, looks for uploads that its metadata lacks, and has their partitions adopt them. Afterwards it
 * is too late, because producers take the uploaded offsets.
 *
 * The uploads may be those of a copy of the cluster, and not of a future that it has lost. So unless an operator has recovered the
 * cluster, they count only if their writer knew this cluster's last mark, and has stopped.
 */
import { messageOf } from '../../common/errors.ts'
import { partitionKey } from '../../common/partitions.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import {
  bucketEntry,
  type Conflict,
  deletedGenerations,
  generationName,
} from '../../coordination/object-store/bucket-state.ts'
import { conflictText } from '../../coordination/object-store/bucket-status.ts'
import {
  classifyMarks,
  continuesFrom,
  initialWriters,
  type Mark,
  type MarkContent,
  type Writers,
} from '../../coordination/object-store/writer-marks.ts'
import { judgeObject } from '../../coordination/tiering/sweep-plan.ts'
import { tierOwnerOf, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import type { UpdateBucketRequest } from '../../protocol/extensions/bucket.ts'
import { parseTierKeys, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { BlockStore } from '../../storage/object-store/blocks.ts'
import { commitBucket } from '../object-store/bucket-commits.ts'
import type { StoreServices } from '../object-store/services.ts'
import { listMarks, readNewestMark, SILENT_INTERVALS } from '../object-store/stored-marks.ts'

/** How long a store that is down delays an ordinary start, and one with a reason to expect such uploads. */
const ORDINARY_WAIT_MS = 5_000
const LONG_WAIT_MS = 180_000
const POLL_MS = 250

export class StartupSurvey {
  readonly #services: StoreServices
  readonly #store: BlockStore
  readonly #history: ClusterHistory
  readonly #ended = new AbortController()
  /** As of the start. If they change, another broker has joined first, and it has done the survey. */
  readonly #writers: Writers | null
  readonly #conflict: Conflict | null
  readonly #isRecovered: boolean
  #expectsUploads: boolean
  #failure = 'The object store did not respond'

  constructor(services: StoreServices, store: BlockStore, history: ClusterHistory) {
    const { image } = services.quorum
    this.#services = services
    this.#store = store
    this.#history = history
    this.#writers = bucketEntry(image, 'writers')
    this.#conflict = bucketEntry(image, 'conflict')
    this.#isRecovered = bucketEntry(image, 'isRecovered') !== null
    this.#expectsUploads = this.#isRecovered
  }

  /** Never rejects. */
  async run(): Promise<void> {
    const { clock, log } = this.#services.world
    const { signal } = this.#ended
    if (this.#conflict !== null && !this.#isRecovered) return
    void this.#repeat()

    await pause(clock, ORDINARY_WAIT_MS, signal)
    if (this.#expectsUploads && !signal.aborted) {
      log.warn(
        `The bucket may have a newer history. Waiting up to ${LONG_WAIT_MS / 1_000} s to adopt its uploads`,
      )
      await pause(clock, LONG_WAIT_MS, signal)
    }
    if (!signal.aborted)
      log.warn(`Starting without looking for a newer history in the bucket. ${this.#failure}`)
    this.close()
  }

  close(): void {
    this.#ended.abort()
  }

  get #isOver(): boolean {
    const { image } = this.#services.quorum
    const now = [bucketEntry(image, 'writers'), bucketEntry(image, 'conflict')]
    return (
      this.#ended.signal.aborted || JSON.stringify(now) !== JSON.stringify([this.#writers, this.#conflict])
    )
  }

  async #repeat(): Promise<void> {
    while (!this.#isOver)
      await this.#attempt().then(
        () => this.close(),
        (error: unknown) => {
          this.#failure = messageOf(error)
          return pause(this.#services.world.clock, POLL_MS)
        },
      )
    this.close()
  }

  async #attempt(): Promise<void> {
    const { quorum, world } = this.#services
    const marks = await listMarks(this.#store)
    const writers = this.#writers ?? initialWriters(this.#history, marks)
    const { foreign } = classifyMarks(writers, marks)
    if (foreign.length === 0 && !this.#isRecovered) return

    this.#expectsUploads = true
    const content = await readNewestMark(this.#store, foreign)
    if (!this.#isRecovered) {
      const continues = content !== null && continuesFrom(writers, content)
      if (!continues || (await this.#findsNewMark(writers, foreign, content))) return
    }

    const knownId = tierOwnerOf(quorum.image)
    const ownerId = knownId ?? content?.ownerId ?? null
    const keys = ownerId === null ? [] : await this.#store.objects.list(tierKeys.owner(ownerId))
    if (this.#isOver) return
    const found: Conflict | null =
      foreign[0] === undefined ? null : { kind: 'unknown-history', key: foreign[0].key }
    await commitBucket(this.#services, {
      leaderId: -1,
      expected: { writers: this.#writers, conflict: this.#conflict },
      entries: { isRecovered: null, conflict: this.#conflict ?? found },
      ownerId: knownId === null ? ownerId : null,
      tiers: this.#adoptionsOf(parseTierKeys(keys)),
    })
    if (found !== null) world.log.error(`${conflictText(found)}. See \`sluice bucket status\`.`)
  }

  /** Waits until the writer has stored another mark, or would have. */
  async #findsNewMark(
    writers: Writers,
    seen: readonly Mark[],
    { timeMs, intervalMs }: MarkContent,
  ): Promise<boolean> {
    const { clock } = this.#services.world
    const ageMs = Math.max(0, clock.wallMs() - timeMs)
    const untilMs = clock.monotonicMs() + SILENT_INTERVALS * intervalMs - ageMs
    while (clock.monotonicMs() < untilMs && !this.#isOver) {
      await pause(clock, POLL_MS)
      const { foreign } = classifyMarks(writers, await listMarks(this.#store))
      if (foreign.some(({ key }) => !seen.some((mark) => mark.key === key))) return true
    }
    return false
  }

  #adoptionsOf(objects: readonly TierObject[]): UpdateBucketRequest['tiers'] {
    const { quorum, settings } = this.#services
    const { image } = quorum
    const deleted = deletedGenerations(image)
    const fields = JSON.stringify({
      isUnsure: true,
      prefersLog: !this.#isRecovered || this.#conflict !== null,
    })
    return [...Map.groupBy(objects, partitionKey).values()].flatMap((listed) => {
      const { topicId, partition } = listed[0] as TierObject
      const topic = image.topics.get(topicId)
      if (!topic?.partitions.has(partition) || settings.logConfig(topic.name).compacts) return []

      const state = tierStateOf(image, topicId, partition)
      const verdicts = listed.map((object) => judgeObject(object, state, deleted.get(generationName(object))))
      const isAccountedFor = verdicts.every((verdict) => verdict === 'expired' || verdict === 'retained')
      return isAccountedFor || state?.isUnsure ? [] : { topicId, partition, generation: -1, fields }
    })
  }
}
