/** What all methods of `Admin` share: option checks, cancellation, retries and the expansion of topic names. */

import { rule } from '../../../common/options.ts'
import { abortable, type CallOptions } from '../../abort.ts'
import type { ClientWorld, Cluster } from '../../cluster.ts'
import { checkOptions } from '../../options.ts'
import type { TopicPartition } from '../../types.ts'
import { checkItems, checkValue, type Rules, shapes } from '../arguments.ts'
import type { BatchOptions } from '../batch.ts'
import * as topics from '../topics.ts'

/** A partition, or the name of a topic for all of its partitions. */
export type PartitionSelector = TopicPartition | string

export const CALL: Rules = { signal: rule.signal }
export const BATCH: Rules = { ...CALL, retryMs: rule.integer(0) }
export const CHANGE: Rules = { ...BATCH, validateOnly: rule.boolean }

export class AdminRunner {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  get world(): ClientWorld {
    return this.#cluster.world
  }

  async call<T>(
    method: string,
    options: CallOptions,
    rules: Rules,
    work: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    checkOptions<object>(`admin.${method}`, options, rules)
    options.signal?.throwIfAborted()
    return abortable(work(this.#cluster), options.signal)
  }

  retried<T>(
    method: string,
    options: BatchOptions,
    attempt: (cluster: Cluster) => Promise<T>,
    rules: Rules = {},
  ): Promise<T> {
    return this.call(method, options, { ...BATCH, ...rules }, (cluster) =>
      cluster.retrying(() => attempt(cluster), options.retryMs, options.signal),
    )
  }

  async expand(selectors: readonly PartitionSelector[], options: BatchOptions): Promise<TopicPartition[]> {
    const names = checkValue('the partitions', selectors, rule.array).filter((one) => typeof one === 'string')
    checkItems(
      'partition',
      selectors.filter((one) => typeof one !== 'string'),
      shapes.partition,
    )
    const found = await topics.topicDetails(this.#cluster, [...new Set(names)], options)
    const described = new Map(found.map((one) => [one.name, one.partitions]))
    return selectors.flatMap((one) =>
      typeof one === 'string'
        ? (described.get(one) ?? []).map(({ partition }) => ({ topic: one, partition }))
        : [one],
    )
  }
}
