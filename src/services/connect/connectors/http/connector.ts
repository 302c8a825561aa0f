/** The HTTP sink: sends records to a server. A partition that has to wait is paused, and the others continue. */

import { partitionName } from '../../../../client/internal.ts'
import { messageOf } from '../../../../common/errors.ts'
import {
  ConfigError,
  type ConfigProblems,
  defineSink,
  type PartitionOffset,
  type PluginContext,
  RetriableError,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
  withPrefix,
} from '../../api/index.ts'
import { loadTls } from '../common/tls.ts'
import { Backlog, type Delivery } from './backlog.ts'
import { type HttpConfig, httpConfig, TLS_PREFIX } from './config.ts'
import { Endpoint } from './endpoint.ts'
import { Reporter } from './reporter.ts'
import { RequestBuilder } from './requests.ts'

/** `put` starts no request after this long, so that a slow server delays no commit or rebalance. */
const PUT_MS_MAX = 5000

class HttpTask implements SinkTask {
  readonly #delivery: Delivery
  /** By partition. Between calls, it has only those with records, and they are paused. */
  readonly #backlogs = new Map<string, Backlog>()
  readonly #paused = new Set<Backlog>()

  constructor(delivery: Delivery) {
    this.#delivery = delivery
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    for (const record of records) if (!this.#ignores(record)) this.#backlogOf(record).add(record)
    await this.#send([...this.#backlogs.values()])

    for (const backlog of this.#backlogs.values()) {
      if (backlog.firstOffset === undefined) this.#release(backlog)
      else if (!this.#paused.has(backlog)) {
        this.#paused.add(backlog)
        this.#delivery.context.pause([backlog.partition])
      }
    }
  }

  preCommit(current: readonly PartitionOffset[]): PartitionOffset[] {
    return current.map((consumed) => {
      const unsent = this.#backlogs.get(partitionName(consumed))?.firstOffset
      return unsent === undefined ? consumed : { ...consumed, offset: Math.min(unsent, consumed.offset) }
    })
  }

  async onTopicDeleted(partitions: readonly TopicPartition[]): Promise<void> {
    const backlogs = this.#backlogsOf(partitions)
    await this.#send(backlogs)
    if (backlogs.some(({ firstOffset }) => firstOffset !== undefined))
      throw new RetriableError('The server has not accepted the last records of a deleted topic yet')
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const backlog of this.#backlogsOf(partitions)) {
      backlog.discard()
      // The consumer cannot resume a partition that it no longer has.
      this.#paused.delete(backlog)
      this.#release(backlog)
    }
  }

  #ignores({ value, original: { topic, partition, offset } }: SinkRecord): boolean {
    if (value !== null) return false
    const behavior = this.#delivery.config['behavior.on.null.values']
    if (behavior === 'log')
      this.#delivery.context.log.info('Skipped a tombstone', { topic, partition, offset })
    return behavior === 'log' || behavior === 'ignore'
  }

  #backlogOf({ original: { topic, partition } }: SinkRecord): Backlog {
    const name = partitionName({ topic, partition })
    const backlog = this.#backlogs.get(name) ?? new Backlog({ topic, partition }, this.#delivery)
    this.#backlogs.set(name, backlog)
    return backlog
  }

  #backlogsOf(partitions: readonly TopicPartition[]): Backlog[] {
    return partitions.flatMap((partition) => this.#backlogs.get(partitionName(partition)) ?? [])
  }

  #release(backlog: Backlog): void {
    this.#backlogs.delete(partitionName(backlog.partition))
    if (this.#paused.delete(backlog)) this.#delivery.context.resume([backlog.partition])
  }

  /** The partitions take turns. One that is in flight is not in the queue, which keeps its records in order. */
  async #send(queue: readonly Backlog[]): Promise<void> {
    const { clock, signal } = this.#delivery.context
    const endMs = clock.monotonicMs() + PUT_MS_MAX
    const waiting = [...queue]
    const work = async (): Promise<void> => {
      while (waiting.length > 0 && clock.monotonicMs() < endMs && !signal.aborted) {
        const backlog = waiting.shift() as Backlog
        if (!backlog.isDue) continue
        // The next call starts with the partitions that had no turn.
        this.#backlogs.delete(partitionName(backlog.partition))
        this.#backlogs.set(partitionName(backlog.partition), backlog)
        await backlog.advance()
        waiting.push(backlog)
      }
    }
    const length = Math.min(this.#delivery.config['max.in.flight.requests'], waiting.length)
    await Promise.all(Array.from({ length }, work))
  }
}

/** A URL has no placeholder before its path, so its host is known from the config. */
function checkHosts(config: HttpConfig, context: PluginContext): ConfigProblems {
  const problems: Record<string, string> = {}
  for (const name of ['http.api.url', 'oauth2.token.url'] as const) {
    try {
      if (config[name] !== '') context.checkHost(config[name])
    } catch (error) {
      problems[name] = messageOf(error)
    }
  }
  return problems
}

export const httpSink = defineSink<HttpConfig>({
  name: 'io.confluent.connect.http.HttpSinkConnector',
  config: httpConfig,
  validate: checkHosts,
  async startTask(config, context) {
    // Another worker may have validated the config, with other rules.
    const [problem] = Object.entries(checkHosts(config, context))
    if (problem !== undefined) throw new ConfigError(problem[0], String(problem[1]))

    const ssl = withPrefix(context.properties, TLS_PREFIX)
    const tls = Object.keys(ssl).length > 0 ? await loadTls(ssl, context) : undefined
    const builder = new RequestBuilder(config, context.connectorName)
    const reporter = new Reporter(config, context)
    await reporter.createTopics()
    return new HttpTask({ config, context, builder, reporter, endpoint: new Endpoint(config, context, tls) })
  },
})
