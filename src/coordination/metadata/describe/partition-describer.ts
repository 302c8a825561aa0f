/** Describes partitions for the clients of one listener. It examines each broker once, not once per partition. */
import { reusableArray } from '../../../protocol/codec/reusable-array.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../image/image.ts'
import { isActive } from '../partitions/new-partition.ts'
import { clientEndpoint, type EndpointView } from './endpoint.ts'

export interface PartitionBody {
  readonly errorCode: number
  readonly partitionIndex: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicaNodes: readonly number[]
  readonly isrNodes: readonly number[]
  readonly offlineReplicas: readonly number[]
}

const NO_REPLICAS: readonly number[] = []
/** A smaller topic costs less to describe again than to remember. */
const REMEMBERED_PARTITIONS_MIN = 8

/** The last description of each topic. Images are immutable, so it is valid while the brokers' states are equal. */
const remembered = new WeakMap<
  TopicImage['partitions'],
  { readonly brokerStates: string; readonly bodies: readonly PartitionBody[] }
>()

export class PartitionDescriber {
  /** For each active broker, the error code of the partitions that it leads. */
  readonly #leaderCodes = new Map<number, number>()
  readonly #brokerStates: string
  readonly #isOffline = (id: number): boolean => !this.#leaderCodes.has(id)

  constructor(image: MetadataImage, view: EndpointView) {
    for (const broker of image.brokers.values()) {
      if (!isActive(broker)) continue
      const hasListener = clientEndpoint(broker, view) !== undefined
      this.#leaderCodes.set(broker.id, hasListener ? errorCode.NONE : errorCode.LISTENER_NOT_FOUND)
    }
    this.#brokerStates = [...this.#leaderCodes].join()
  }

  describeAll({ partitions }: TopicImage): readonly PartitionBody[] {
    const last = remembered.get(partitions)
    if (last?.brokerStates === this.#brokerStates) return last.bodies
    const bodies: PartitionBody[] = []
    partitions.forEach((partition, index) => {
      bodies.push(this.describe(index, partition))
    })
    if (bodies.length >= REMEMBERED_PARTITIONS_MIN)
      remembered.set(partitions, { brokerStates: this.#brokerStates, bodies: reusableArray(bodies) })
    return bodies
  }

  /** If the clients cannot reach the leader, the result has an error and leader -1. */
  describe(partitionIndex: number, { leader, leaderEpoch, replicas, isr }: PartitionImage): PartitionBody {
    const code = this.#leaderCodes.get(leader) ?? errorCode.LEADER_NOT_AVAILABLE
    return {
      errorCode: code,
      partitionIndex,
      leaderId: code === errorCode.NONE ? leader : -1,
      leaderEpoch,
      replicaNodes: replicas,
      isrNodes: isr,
      offlineReplicas: replicas.some(this.#isOffline) ? replicas.filter(this.#isOffline) : NO_REPLICAS,
    }
  }
}
