/**
 * Scrubs this broker's replicas for the reassignments that wait for an intact one, and reports each that is.
 *
 * The replicas to be removed stay until then, so a repair can still copy from them.
 */
import { stackOf } from '../../common/errors.ts'
import { offsetsText } from '../../common/reports/corruption.ts'
import type { PartitionImage } from '../../coordination/metadata/image/image.ts'
import { hasTargetInSync } from '../../coordination/metadata/partitions/reassignment.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { World } from '../../runtime/world.ts'
import { Semaphore } from '../../storage/semaphore.ts'
import { completeReassignmentCommand } from '../controller/commands/complete-reassignment-command.ts'
import type { Controller } from '../controller/controller.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { scrubLimits } from './limits.ts'

export interface ReassignmentScrubberServices {
  readonly world: Pick<World, 'clock' | 'log'>
  readonly config: { readonly nodeId: number }
  readonly partitions: Pick<PartitionRegistry, 'all' | 'image'>
  readonly controller: Pick<Controller, 'call'>
}

export class ReassignmentScrubber {
  readonly #services: ReassignmentScrubberServices
  readonly #stop = new AbortController()
  readonly #slots = new Semaphore(scrubLimits.reassignmentsAtOnce)
  readonly #running = new Set<Partition>()
  #waiting = new Set<Partition>()

  constructor(services: ReassignmentScrubberServices) {
    this.#services = services
    void this.#watch()
  }

  close(): void {
    this.#stop.abort()
  }

  async #watch(): Promise<void> {
    const { world, partitions } = this.#services
    const { signal } = this.#stop
    while (!signal.aborted) {
      this.#waiting = new Set()
      for (const partition of partitions.all()) if (this.#isAwaited(partition)) this.#waiting.add(partition)
      for (const partition of this.#waiting) if (!this.#running.has(partition)) this.#start(partition)
      await pause(world.clock, scrubLimits.reassignmentPollMs, signal)
    }
  }

  #assignmentOf({ topicId, index }: Partition): PartitionImage | undefined {
    return this.#services.partitions.image?.topics.get(topicId)?.partitions.get(index)
  }

  #isAwaited(partition: Partition): boolean {
    const { nodeId } = this.#services.config
    const assigned = this.#assignmentOf(partition)
    if (assigned === undefined || assigned.removingReplicas.length === 0) return false
    const remainsInSync = assigned.isr.includes(nodeId) && !assigned.removingReplicas.includes(nodeId)
    return remainsInSync && hasTargetInSync(assigned)
  }

  #start(partition: Partition): void {
    this.#running.add(partition)
    this.#run(partition)
      .catch((error: unknown) =>
        this.#services.world.log.error(
          `The check of ${partition.topic}-${partition.index} for its reassignment failed with an internal error`,
          { error: stackOf(error) },
        ),
      )
      .finally(() => this.#running.delete(partition))
  }

  async #run(partition: Partition): Promise<void> {
    const { world, config, controller } = this.#services
    const { topic, topicId, index, log } = partition
    const { signal } = this.#stop
    // A repair or a directory move may replace the log.
    const isCurrent = (): boolean =>
      !signal.aborted && this.#waiting.has(partition) && partition.log === log && !log.isOffline
    const fields = { topic, partition: index }
    world.log.info(
      `Checking ${topic}-${index} for corruption before its reassignment removes replicas`,
      fields,
    )
    await new Promise<void>((resolve) => this.#slots.acquire(resolve))
    await this.#scrub(partition, isCurrent).finally(() => this.#slots.release())

    let hasWarned = false
    while (isCurrent()) {
      const [range] = log.integrity.corruptRanges
      if (range === undefined && log.corruption === null) {
        const partitionEpoch = this.#assignmentOf(partition)?.partitionEpoch ?? -1
        const request = { brokerId: config.nodeId, topicId, partition: index, partitionEpoch }
        await controller.call(completeReassignmentCommand, 0, request)
      } else if (range !== undefined && !hasWarned) {
        hasWarned = true
        world.log.warn(
          `The reassignment of ${topic}-${index} keeps brokers ${this.#assignmentOf(partition)?.removingReplicas.join(', ')} until a remaining replica is intact: this one is corrupt at ${offsetsText(range)}. If the repair cannot complete, use "sluice partition discard-corrupt ${topic} ${index}" or "sluice partition cancel ${topic}".`,
          fields,
        )
      }
      await pause(world.clock, scrubLimits.reassignmentPollMs, signal)
    }
  }

  /** Resolves when every segment has been checked, or `isCurrent` has become false. */
  async #scrub({ log }: Partition, isCurrent: () => boolean): Promise<void> {
    // Producers may be faster than the scrub. Later batches are validated as they arrive.
    const endOffset = log.logEndOffset
    for (let offset = 0; offset < endOffset && isCurrent();) {
      const checked = await log.integrity.checkSegment(offset, async () => isCurrent())
      if (checked?.isLast) return
      // The segment was compacted, repaired or deleted meanwhile.
      if (checked === null)
        await pause(this.#services.world.clock, scrubLimits.reassignmentPollMs, this.#stop.signal)
      else offset = checked.nextOffset
    }
  }
}
