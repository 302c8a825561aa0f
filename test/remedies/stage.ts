/** What a case needs of a cluster of three nodes, whether simulated or in Compose. */

import assert from 'node:assert/strict'
import { EXIT_CODES } from '../../src/cli/failures.ts'
import { Client } from '../../src/client/index.ts'
import type { Cluster } from '../../src/client/internal.ts'

export type Kind = 'simulated' | 'compose' | 'secured'
/** Null removes a config. */
export type Configs = Readonly<Record<string, string | null>>

export const NODES = [1, 2, 3]

export interface Limits {
  readonly descriptors?: number
  readonly memoryMib?: number
  readonly cpus?: number
}

export abstract class Stage {
  abstract readonly kind: Kind
  /** The configs that turn encrypted backups on. */
  abstract readonly backupConfigs: Configs
  abstract readonly nowMs: number
  topic = 'orders'
  group = 'billing'

  /** Runs the CLI as an administrator. */
  abstract sluice(words: readonly string[]): Promise<{ output: string; errors: string; exitCode: number }>
  abstract connect(): Cluster
  /** Lets time pass until the work has ended. */
  abstract settled<T>(work: Promise<T>): Promise<T>
  abstract pass(ms: number): Promise<void>
  /** Restarts the nodes with these static configs, in addition to the earlier ones. */
  abstract configure(ids: readonly number[], configs: Configs): Promise<void>
  abstract limit(id: number, limits: Limits): Promise<void>
  /** Moves the node's data, and changes `log.dirs`. */
  abstract moveData(id: number, path: string): Promise<void>
  abstract kill(id: number): Promise<void>
  abstract stop(id: number): Promise<void>
  abstract start(id: number): Promise<void>
  abstract setBucketDown(isDown: boolean): Promise<void>
  /** Changes the last record in the first segment of the topic's partition 0. */
  abstract corrupt(id: number): Promise<void>
  /** `advertised.listeners`, with a wrong port for the clients or for the brokers, or with none. */
  abstract advertised(id: number, wrongFor?: 'clients' | 'brokers'): Configs

  /** Runs a command line that must succeed, and returns its output. `--execute` stands for the operator's yes. */
  async run(line: string): Promise<string> {
    const [program, ...words] = line.split(' ').map((word) => word.replace(/^(['"])(.*)\1$/, '$2'))
    assert.equal(program, 'sluice')
    const { output, errors, exitCode } = await this.sluice(words).then((result) =>
      result.exitCode === EXIT_CODES['not-confirmed'] ? this.sluice([...words, '--execute']) : result,
    )
    assert.equal(exitCode, 0, `${line}\n${output}${errors}`)
    return output
  }

  /** Polls until the check neither throws nor returns false. */
  async until<T>(check: () => Promise<T>, timeoutMs = 120_000): Promise<T> {
    const deadlineMs = this.nowMs + timeoutMs
    for (let stepMs = 500; ; stepMs = Math.min(2 * stepMs, this.kind === 'simulated' ? 16_000 : 2_000)) {
      try {
        const result = await check()
        assert.notEqual(result, false, `still false: ${check}`)
        return result
      } catch (error) {
        if (this.nowMs > deadlineMs) throw error
      }
      await this.pass(stepMs)
    }
  }

  async createTopic(flags = ''): Promise<void> {
    await this.run(`sluice topic create ${this.topic} ${/-p \d/.test(flags) ? '' : '-p 1 '}${flags}`.trim())
  }

  /** Creates the topic with these replicas, of which the first leads. */
  async createTopicOn(replicas: readonly number[], flags = ''): Promise<void> {
    await this.createTopic(`-r ${replicas.length} ${flags}`)
    await this.run(`sluice partition reassign ${this.topic} --to ${replicas} --exactly --execute`)
    await this.until(async () => {
      await this.sluice(['partition', 'elect-leader', this.topic])
      const [{ partitions }] = await this.settled(this.client().admin.describeTopics([this.topic]))
      return partitions[0].leader === replicas[0]
    })
  }

  alter(flags: string): Promise<string> {
    return this.run(`sluice topic alter ${this.topic} ${flags} --execute`)
  }

  client(): Client {
    return new Client(this.connect())
  }

  async write(count: number, record = {}, options = {}): Promise<void> {
    const producer = this.client().producer(options)
    const send = () =>
      producer.send(this.topic, {
        key: 'k',
        value: 'record',
        partition: 0,
        timestampMs: this.nowMs,
        ...record,
      })
    await this.settled(Promise.all(Array.from({ length: count }, send)))
    await this.settled(producer.close())
  }

  async startOffset(): Promise<number> {
    return JSON.parse(await this.run(`sluice topic describe ${this.topic} -o json`))[0].startOffset
  }
}
