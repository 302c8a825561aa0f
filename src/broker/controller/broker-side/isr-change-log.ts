/** Logs and remembers every committed ISR change of the partitions that this broker leads, with its reason. */
import { partitionName } from '../../../common/partitions.ts'
import { impairmentsOf, replicaImpairment } from '../../../coordination/health/impairments.ts'
import type { MetadataDelta } from '../../../coordination/metadata/image/delta.ts'
import type { MetadataImage, PartitionImage } from '../../../coordination/metadata/image/image.ts'
import type { IsrChangeReason } from '../../../coordination/replication/partition-leader.ts'
import type { ReplicationCause } from '../../../protocol/extensions/explain.ts'
import { EventHistory } from '../../../runtime/history/event-history.ts'
import type { World } from '../../../runtime/world.ts'
import type { IsrProposal } from '../../partitions/partition-controller.ts'

type Reason = readonly [cause: ReplicationCause, text: string]

export interface PartitionEvent {
  readonly timeMs: number
  readonly cause: ReplicationCause
  readonly message: string
}

const REASONS: Readonly<Record<IsrChangeReason, Reason>> = {
  'caught-up': ['follower-caught-up', 'the follower caught up'],
  lagging: ['follower-lagging', 'the follower lagged for longer than replica.lag.time.max.ms'],
  silent: ['follower-silent', 'the follower sent no fetch within replica.silence.timeout.ms'],
  'lost-records': ['follower-lost-records', 'the follower has lost committed records'],
  'acks-one': ['replica-removed', 'the leader accepts acks=1 without the follower'],
}

/** Explains a change that the leader did not propose. */
function controllerReason(image: MetadataImage, after: PartitionImage, removed: readonly number[]): Reason {
  const reasons = removed.map((id): Reason => {
    const broker = image.brokers.get(id)
    if (!after.replicas.includes(id)) return ['reassignment', `replica ${id} was reassigned`]
    const impairment = replicaImpairment(impairmentsOf(image), after, id)
    if (impairment !== undefined) return [impairment.cause, `broker ${id} is impaired: ${impairment.message}`]
    if (broker?.inControlledShutdown) return ['broker-shutdown', `broker ${id} is shutting down`]
    return broker?.fenced === false
      ? ['replica-removed', `the controller removed replica ${id}`]
      : ['broker-fenced', `broker ${id} is fenced`]
  })
  const [first] = reasons
  if (first === undefined) return ['leader-elected', 'the controller elected a leader']
  return [first[0], reasons.map(([, text]) => text).join(', ')]
}

export class IsrChangeLog {
  readonly #brokerId: number
  readonly #world: Pick<World, 'log' | 'clock'>
  /** The latest proposal of each partition, until the partition next changes. */
  readonly #proposals = new Map<string, IsrProposal>()
  readonly #history = new EventHistory<PartitionEvent>()

  constructor(brokerId: number, world: Pick<World, 'log' | 'clock'>) {
    this.#brokerId = brokerId
    this.#world = world
  }

  historyOf(topic: string, partition: number): readonly PartitionEvent[] {
    return this.#history.of(partitionName({ topic, partition }))
  }

  onProposed(proposal: IsrProposal): void {
    this.#proposals.set(partitionName(proposal), proposal)
  }

  onCommitted(image: MetadataImage, { partitionsChanged }: MetadataDelta): void {
    const timeMs = this.#world.clock.wallMs()
    for (const { topicName: topic, partition, before, after } of partitionsChanged) {
      const name = partitionName({ topic, partition })
      const proposal = this.#proposals.get(name)
      this.#proposals.delete(name)
      if (before === undefined || after === undefined) this.#history.delete(name)
      if (before === undefined || after?.leader !== this.#brokerId) continue
      if (before.leader !== after.leader) {
        const message = `Broker ${after.leader} became the leader, in epoch ${after.leaderEpoch}`
        this.#history.add(name, { timeMs, cause: 'leader-elected', message })
      }
      const removed = before.isr.filter((id) => !after.isr.includes(id))
      if (removed.length === 0 && before.isr.length === after.isr.length) continue
      const isProposed =
        proposal?.isr.length === after.isr.length &&
        proposal.isr.every(({ brokerId }) => after.isr.includes(brokerId))
      const [cause, reason] =
        isProposed && proposal.reason ? REASONS[proposal.reason] : controllerReason(image, after, removed)
      const verb = removed.length > 0 ? 'Shrank' : 'Expanded'
      const message = `${verb} the ISR of ${name} from [${before.isr}] to [${after.isr}]: ${reason}`
      this.#world.log.info(message, { topic, partition })
      this.#history.add(name, { timeMs, cause, message })
    }
  }
}
