/** Logs every committed ISR change of the partitions that this broker leads, with its reason. */
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import type { MetadataImage, PartitionImage } from '../../coordination/metadata/image/image.ts'
import type { IsrChangeReason } from '../../coordination/replication/partition-leader.ts'
import type { Log } from '../../runtime/log.ts'
import type { IsrProposal } from '../partitions/partition-controller.ts'

const REASONS: Readonly<Record<IsrChangeReason, string>> = {
  'caught-up': 'the follower caught up',
  lagging: 'the follower lagged for longer than replica.lag.time.max.ms',
  silent: 'the follower sent no fetch within replica.silence.timeout.ms',
  'lost-records': 'the follower has lost committed records',
}

/** Explains a change that the leader did not propose. */
function controllerReason(image: MetadataImage, after: PartitionImage, removed: readonly number[]): string {
  const reasons = removed.map((id) => {
    const broker = image.brokers.get(id)
    if (!after.replicas.includes(id)) return `replica ${id} was reassigned`
    if (broker?.inControlledShutdown) return `broker ${id} is shutting down`
    return broker?.fenced === false ? `the controller removed replica ${id}` : `broker ${id} is fenced`
  })
  return reasons.join(', ') || 'the controller elected a leader'
}

export class IsrChangeLog {
  readonly #brokerId: number
  readonly #log: Log
  /** The latest proposal of each partition, until the partition next changes. */
  readonly #proposals = new Map<string, IsrProposal>()

  constructor(brokerId: number, log: Log) {
    this.#brokerId = brokerId
    this.#log = log
  }

  onProposed(proposal: IsrProposal): void {
    this.#proposals.set(`${proposal.topic}-${proposal.partition}`, proposal)
  }

  onCommitted(image: MetadataImage, { partitionsChanged }: MetadataDelta): void {
    for (const { topicName: topic, partition, before, after } of partitionsChanged) {
      const name = `${topic}-${partition}`
      const proposal = this.#proposals.get(name)
      this.#proposals.delete(name)
      if (before === undefined || after?.leader !== this.#brokerId) continue
      const removed = before.isr.filter((id) => !after.isr.includes(id))
      if (removed.length === 0 && before.isr.length === after.isr.length) continue
      const isProposed =
        proposal?.isr.length === after.isr.length &&
        proposal.isr.every(({ brokerId }) => after.isr.includes(brokerId))
      const reason =
        isProposed && proposal.reason ? REASONS[proposal.reason] : controllerReason(image, after, removed)
      const verb = removed.length > 0 ? 'Shrank' : 'Expanded'
      this.#log.info(`${verb} the ISR of ${name} from [${before.isr}] to [${after.isr}]: ${reason}`, {
        topic,
        partition,
      })
    }
  }
}
