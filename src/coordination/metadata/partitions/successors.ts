/**
 * Shares the leaderships of a departing broker among the other ISR members.
 *
 * Kafka elects the next replica in assignment order. Where that is the same broker in every partition, it would take
 * over the whole load. Every ISR member has all committed records, so the choice among them is free.
 */
import { markOf, marksOf } from '../../balancer/marks.ts'
import type { MetadataImage, TopicImage } from '../image/image.ts'

/** Serves one decision, and counts its own choices on top of the image. */
export class Successors {
  readonly #image: MetadataImage
  /** The number of leaderships by broker id: in all topics, and in each topic that has had an election. */
  readonly #totals: Map<number, number>
  readonly #topicCounts = new Map<TopicImage, Map<number, number>>()

  constructor(image: MetadataImage) {
    this.#image = image
    this.#totals = new Map([...image.loads].map(([id, { leaders }]) => [id, leaders]))
  }

  /** Takes the candidate that leads the least of the topic, then the least of all, then the first. */
  choose(topic: TopicImage, partition: number, candidates: readonly number[]): number | undefined {
    const [first] = candidates
    if (first === undefined) return undefined
    const counts = this.#countsOf(topic)
    const isPreferred = first === topic.partitions.get(partition)?.replicas[0]
    // An operator who lists the replicas also chooses the order in which they take over.
    const isManual = markOf(marksOf(this.#image, topic.id), partition) === 'manual'
    const compare = (a: number, b: number): number =>
      countOf(counts, a) - countOf(counts, b) || countOf(this.#totals, a) - countOf(this.#totals, b)
    const chosen = isPreferred || isManual ? first : (candidates.toSorted(compare)[0] ?? first)

    increment(counts, chosen)
    increment(this.#totals, chosen)
    return chosen
  }

  #countsOf(topic: TopicImage): Map<number, number> {
    let counts = this.#topicCounts.get(topic)
    if (counts === undefined) {
      counts = new Map()
      for (const { leader } of topic.partitions.values()) increment(counts, leader)
      this.#topicCounts.set(topic, counts)
    }
    return counts
  }
}

function countOf(counts: ReadonlyMap<number, number>, brokerId: number): number {
  return counts.get(brokerId) ?? 0
}

function increment(counts: Map<number, number>, brokerId: number): void {
  counts.set(brokerId, countOf(counts, brokerId) + 1)
}
