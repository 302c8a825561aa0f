/** What the workers of the share group saw, and how its queue ended. */
import type { MetadataImage } from '../coordination/metadata/image/image.ts'

export const JOBS = 'jobs'
export const JOB_PARTITIONS = [0, 1] as const
export const DEAD_JOBS = 'dlq.jobs'
export const WORKER_GROUP = 'workers'
export const LOCK_MS = 1_000
export const DELIVERY_LIMIT = 5

export interface Job {
  readonly partition: number
  readonly offset: number
}

export interface WorkerSession {
  readonly memberId: string
  readonly node: number
  /** When the latest request was sent that showed the session to be open. */
  openUntilMs: number
}

export interface JobDelivery extends Job {
  readonly session: WorkerSession
  readonly deliveryCount: number
  readonly requestedMs: number
  readonly receivedMs: number
  /** When the request was sent that started the lock or last renewed it. */
  lockedMs: number
  /** The acknowledgement that ends the delivery. Without `confirmedMs` it may or may not have taken effect. */
  outcome: {
    readonly type: 'accept' | 'release' | 'reject'
    readonly sentMs: number
    confirmedMs: number | null
    /** The broker said that the member does not hold the record. */
    isRefused: boolean
  } | null
}

/** A node has learned of a new leader epoch. */
export interface EpochChange {
  readonly node: number
  readonly partition: number
  readonly leaderEpoch: number
  readonly atMs: number
}

export function jobKey({ partition, offset }: Job): string {
  return `${JOBS}-${partition} offset ${offset}`
}

export class ShareHistory {
  /** The jobs whose writes were acknowledged. */
  readonly jobs: Job[] = []
  /** In the order of their arrival. */
  readonly deliveries: JobDelivery[] = []
  readonly epochChanges: EpochChange[] = []
  readonly deadLetters: (Job & { readonly deliveryCount: number })[] = []
  /** The stored start offset of each partition after the workers have drained the queue. */
  readonly finalStartOffsets = new Map<number, number>()

  onImage(node: number, image: MetadataImage, atMs: number): void {
    const partitions = image.topics.get(image.topicIds.get(JOBS) ?? '')?.partitions ?? []
    for (const [partition, { leaderEpoch }] of partitions) {
      const last = this.epochChanges.findLast((one) => one.node === node && one.partition === partition)
      if (last?.leaderEpoch !== leaderEpoch) this.epochChanges.push({ node, partition, leaderEpoch, atMs })
    }
  }
}
