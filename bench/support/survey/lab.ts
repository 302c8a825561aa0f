/** What a row of the survey runs on: a broker with default settings, and the services and topics that the row asks for. */
import { join } from 'node:path'
import { Client } from 'sluice/client'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startBroker } from '../../../test/cluster/support/broker-process.ts'
import { spawnService } from '../../../test/services/support.ts'
import { execute } from '../../../test/support/processes.ts'
import { sluiceCommand } from '../../../test/support/sluice.ts'
import { until } from '../../../test/support/wait.ts'

/** Runs once, checks that the work was done, and resolves to its time in ms. */
type Timed = () => Promise<number>

export interface Case {
  readonly name: string
  readonly baseline: string
  readonly size: number
  prepare(lab: Lab, size: number): Promise<{ readonly run: Timed; readonly baseline: Timed }>
}

const TIMEOUT_MS = 180_000
const RECORDS_PER_SEND = 2_000
/** The tests' brokers have no initial delay. */
const DEFAULTS = { 'group.initial.rebalance.delay.ms': '3000' }

export const times = <T>(count: number, make: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => make(index))

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

export const waitFor = (what: string, check: () => unknown) => until(what, TIMEOUT_MS, check, 10)

export const orderOf = (id: number) => ({
  id,
  customer: `customer-${id % 1_000}`,
  amount: (id % 5_000) / 100,
  note: `order number ${id} by the web shop`,
})

export const recordOf = (id: number) => ({ key: `k${id}`, value: JSON.stringify(orderOf(id)) })

export async function fill(client: Client, topic: string, count: number, make = recordOf): Promise<void> {
  await using producer = client.producer()
  for (let sent = 0; sent < count; sent += RECORDS_PER_SEND)
    await producer.send(
      topic,
      times(Math.min(RECORDS_PER_SEND, count - sent), (index) => make(sent + index)),
    )
}

/** Hands `count` records to `take`, in batches. */
export async function read(client: Client, topics: string[], count: number, take = async (_records) => {}) {
  await using consumer = client.consumer({ topics, waitForTopics: true, maxPollRecords: RECORDS_PER_SEND })
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  for (let left = count; left > 0;)
    for (const { records } of await consumer.poll({ signal })) {
      left -= records.length
      await take(records)
    }
}

export class Lab {
  readonly cleanup = new AsyncDisposableStack()
  readonly directory = this.cleanup.adopt(temporaryDirectory('sluice-survey-'), ({ remove }) => remove()).path
  bootstrap: string
  client: Client
  readonly #shared = new Map<string, unknown>()
  #names = 0

  static async start(): Promise<Lab> {
    const lab = new Lab()
    return Object.assign(lab, await lab.broker())
  }

  async broker(settings = {}, clientOptions = {}) {
    const broker = await startBroker({ settings: { ...DEFAULTS, ...settings } })
    this.cleanup.defer(async () => {
      await broker.kill('SIGKILL')
      await broker.close()
    })
    const { bootstrap } = broker
    return { bootstrap, client: this.cleanup.use(new Client({ bootstrap, ...clientOptions })) }
  }

  /** One for both sizes. */
  once<T>(name: string, start: () => T): T {
    if (!this.#shared.has(name)) this.#shared.set(name, start())
    return this.#shared.get(name) as T
  }

  service(name: string, ...words: string[]) {
    return this.once(name, async () => this.cleanup.use(await spawnService(name, [this.bootstrap], ...words)))
  }

  newName(): string {
    return `N${++this.#names}X`
  }

  newPath(): string {
    return join(this.directory, this.newName())
  }

  async topic(count = 0, partitions = 3, make = recordOf): Promise<string> {
    const name = this.newName()
    await this.client.admin.createTopics([{ name, partitions }])
    await fill(this.client, name, count, make)
    return name
  }

  /** The baseline of whatever reads JSON records. */
  parse(topic: string, count: number): Promise<number> {
    return timed(() =>
      read(this.client, [topic], count, async (records) => records.map(({ value }) => JSON.parse(value))),
    )
  }

  /** The baseline of whatever reads JSON records and writes as many. */
  async copy(topics: string[], count: number): Promise<number> {
    const target = await this.topic()
    await using producer = this.client.producer()
    const rewrite = ({ key, value }) => ({ key, value: JSON.stringify(JSON.parse(value)) })
    return await timed(() =>
      read(this.client, topics, count, (records) => producer.send(target, records.map(rewrite))),
    )
  }

  cli(words: string, bootstrap = this.bootstrap): Promise<string> {
    return execute(sluiceCommand(words, bootstrap), { maxBuffer: 2 ** 30, timeout: TIMEOUT_MS })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cleanup.disposeAsync()
  }
}
