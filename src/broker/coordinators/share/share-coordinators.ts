/**
 * The share coordinators of this broker: one for each `__share_group_state` partition that it leads.
 *
 * The topic is not compacted, because a state is a snapshot plus all later updates. Instead each coordinator deletes
 * its log below the oldest current snapshot.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import {
  errorResult,
  type ShareStateCommand,
  type ShareStateResult,
} from '../../../coordination/share/coordinator/decide.ts'
import {
  firstNeededOffset,
  SHARE_STATE_TOPIC,
  sharePartitionKey,
} from '../../../coordination/share/coordinator/state.ts'
import { shareLimits } from '../../../coordination/share/limits.ts'
import type { Timer } from '../../../runtime/clock.ts'
import type { Coordinator } from '../runtime/coordinator.ts'
import { CoordinatorRegistry, type CoordinatorServices } from '../runtime/coordinator-registry.ts'
import { type PersisterServices, SharePersister } from './persister.ts'
import { type ShareTypes, shareStateMachine } from './share-state-machine.ts'

type Services = CoordinatorServices & PersisterServices

const NO_SNAPSHOTS = Number.NEGATIVE_INFINITY
const ALL_SNAPSHOTS = Number.POSITIVE_INFINITY

export class ShareCoordinators extends CoordinatorRegistry<ShareTypes> {
  /** The client of the share coordinators on all brokers. */
  readonly persister: SharePersister
  readonly #services: () => Services
  readonly #pruning = new Set<Coordinator<ShareTypes>>()
  #pruneTimer: Timer | null = null

  /** `createTopic` creates `__share_group_state`. */
  constructor(services: () => Services, createTopic: () => Promise<void>) {
    super(services, {
      topic: SHARE_STATE_TOPIC,
      machine: shareStateMachine(() => {
        const { world, quorum, settings } = services()
        const updatesPerSnapshot = settings.number('share.coordinator.snapshot.update.records.per.snapshot')
        return { nowMs: world.clock.wallMs(), image: quorum.image, updatesPerSnapshot }
      }),
      commitTimeoutMs: () => services().settings.number('share.coordinator.write.timeout.ms'),
    })
    this.#services = services
    this.persister = new SharePersister(services, (command) => this.submit(command), createTopic)
  }

  /** Resolves when the result has committed. Fails with NOT_COORDINATOR unless this broker has the share partition. */
  submit(command: ShareStateCommand): Promise<ShareStateResult> {
    const coordinator = this.of(sharePartitionKey(command.id))
    if (typeof coordinator === 'number') return Promise.resolve(errorResult(coordinator))
    if (redundantRecordCount(coordinator) > shareLimits.redundantStateRecordsMax + coordinator.state.size)
      this.#prune(coordinator, ALL_SNAPSHOTS)
    return new Promise((resolve) =>
      coordinator.request(
        (token) => ({ token, command }),
        ({ result }) => resolve(result),
      ),
    )
  }

  /** Also deletes the state of deleted topics. */
  override follow(image: MetadataImage, hasDeletedTopics = false): void {
    super.follow(image)
    this.persister.follow(image)
    if (hasDeletedTopics) this.broadcast({ type: 'clean-up', coldMs: NO_SNAPSHOTS })
    if (this.running.length > 0) this.#schedulePruning()
  }

  override close(): void {
    super.close()
    this.persister.close()
    this.#pruneTimer?.cancel()
  }

  #schedulePruning(): void {
    const { world, settings } = this.#services()
    const intervalMs = settings.number('share.coordinator.state.topic.prune.interval.ms')
    this.#pruneTimer ??= world.calendar.schedule(intervalMs, () => {
      const coldMs =
        world.clock.wallMs() - settings.number('share.coordinator.cold.partition.snapshot.interval.ms')
      for (const coordinator of this.running)
        this.#prune(coordinator, redundantRecordCount(coordinator) > 0 ? coldMs : NO_SNAPSHOTS)
      this.#pruneTimer = null
      this.#schedulePruning()
    })
  }

  #prune(coordinator: Coordinator<ShareTypes>, coldMs: number): void {
    if (coordinator.phase !== 'serving' || this.#pruning.has(coordinator)) return
    coordinator.execute({ type: 'clean-up', coldMs })
    if (coordinator.phase !== 'serving') return
    const { partition, state } = coordinator
    const offset = firstNeededOffset(state, partition.log.logEndOffset)
    if (offset <= partition.log.logStartOffset) return
    this.#pruning.add(coordinator)
    // The snapshots must commit first. Otherwise the next leader could have neither them nor the records before them.
    coordinator.whenCommitted((code) => {
      this.#pruning.delete(coordinator)
      if (code === 0) partition.log.deleteRecordsBefore(offset)
    })
  }
}

function redundantRecordCount({ partition: { log }, state }: Coordinator<ShareTypes>): number {
  return log.logEndOffset - log.logStartOffset - state.size
}
