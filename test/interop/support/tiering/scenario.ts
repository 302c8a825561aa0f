/** Takes tiered topics through their states on a single broker, and notes every offset and error code. */
import { Client } from '../../../../src/client/index.ts'
import { defaultsOf } from '../../../../src/protocol/codec/defaults.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { apiByName } from '../../../../src/protocol/messages/index.ts'
import { isStruct, Wire } from '../../../differential/wire.ts'
import { until } from '../../../support/wait.ts'

export type Observations = Record<string, string>

const WAIT_MS = 180_000
const TOPIC_RESOURCE = 2
const FIRST_TIMESTAMP_MS = 1_700_000_000_000
/** Ten fit into a segment. */
const VALUE = Buffer.alloc(100_000, 'x')
const LOCAL_START = -4
const LAST_TIERED = -5

const ENABLED = { 'remote.storage.enable': 'true' }
const TIERED = {
  ...ENABLED,
  'segment.bytes': '1048576',
  'retention.ms': '-1',
  'local.retention.bytes': '1048576',
}
const NO_COPY = { 'remote.log.copy.disable': 'true' }
const DISABLED = { 'remote.storage.enable': 'false' }
const DELETING = { 'remote.log.delete.on.disable': 'true' }

const CONFIGS = [
  ENABLED,
  { 'remote.storage.enable': 'maybe' },
  { ...ENABLED, 'cleanup.policy': 'compact' },
  { ...ENABLED, 'cleanup.policy': 'compact,delete' },
  { ...ENABLED, 'cleanup.policy': '' },
  ...['ms', 'bytes'].flatMap((unit) =>
    [
      [1000, 2000],
      [1000, 1000],
      [1000, 500],
      [1000, 0],
      [1000, -1],
      [1000, -2],
      [1000, -3],
      [-1, 500],
      [-1, -1],
    ].flatMap(([total, local]) => {
      const retention = { [`retention.${unit}`]: String(total), [`local.retention.${unit}`]: String(local) }
      return [retention, { ...ENABLED, ...retention }, { ...ENABLED, ...NO_COPY, ...retention }]
    }),
  ),
  NO_COPY,
  DELETING,
  { ...ENABLED, ...DELETING },
]

const textOf = (configs: object): string =>
  Object.entries(configs)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')

/** One topic with one partition. */
class Subject {
  readonly #name: string
  readonly #wire: Wire
  readonly #client: Client
  readonly #seen: Observations
  #recordCount = 0

  constructor(name: string, address: string, seen: Observations) {
    this.#name = name
    this.#wire = new Wire(address)
    this.#client = new Client({ bootstrap: address })
    this.#seen = seen
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#wire.close()
    await this.#client.close()
  }

  note(label: string, value: string): void {
    this.#seen[`${this.#name}: ${label}`] = value
  }

  async validateCreation(configs: object): Promise<void> {
    this.note(`create with ${textOf(configs)}`, await this.#create(configs, true))
  }

  async create(configs: object): Promise<void> {
    this.note('create', await this.#create(configs, false))
    await this.awaitOffset(-1, 0)
  }

  /** A null value deletes the config. */
  async alter(configs: object, validateOnly = false): Promise<void> {
    const changes = Object.entries(configs).map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? 1 : 0,
    }))
    const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: this.#name, configs: changes }]
    const { responses } = await this.#send('IncrementalAlterConfigs', 1, { resources, validateOnly })
    this.note(`alter to ${textOf(configs)}`, errorName(responses[0].errorCode))
  }

  /** Each record is a batch, and by default a second later than the one before. */
  async write(count: number, secondOf = (offset: number) => offset): Promise<void> {
    await using producer = this.#client.producer({ compression: 'none' })
    for (const end = this.#recordCount + count; this.#recordCount < end; this.#recordCount++) {
      const timestampMs = FIRST_TIMESTAMP_MS + 1_000 * secondOf(this.#recordCount)
      await producer.send(this.#name, { value: VALUE, timestampMs })
    }
  }

  async deleteRecords(offset: number): Promise<void> {
    const topics = [{ name: this.#name, partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }]
    const response = await this.#send('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
    const { errorCode, lowWatermark } = response.topics[0].partitions[0]
    this.note(`DeleteRecords to ${offset}`, `${errorName(errorCode)} ${lowWatermark}`)
  }

  async awaitOffset(timestamp: number, offset: number): Promise<void> {
    const what = `offset ${offset} for ListOffsets ${timestamp} of ${this.#name}`
    await until(what, WAIT_MS, async () => Number((await this.#listOffset(timestamp)).offset) === offset)
  }

  async observe(state: string): Promise<void> {
    const times = [0, 12, 24.5, 39, 45, 52, 999].map((second) => FIRST_TIMESTAMP_MS + 1_000 * second)
    for (const timestamp of [-1, -2, -3, -4, -5, -6, 0, ...times]) {
      const found = await this.#listOffset(timestamp)
      const text = `${errorName(found.errorCode)} offset ${found.offset} timestamp ${found.timestamp} epoch ${found.leaderEpoch}`
      this.note(`${state}: ListOffsets ${timestamp}`, text)
    }
    for (const offset of [0, 14, 15, 39, 40, 54, 55, 99])
      this.note(`${state}: Fetch ${offset}`, await this.#fetch(offset))
  }

  /** Each special timestamp needs a certain version. */
  async observeVersions(): Promise<void> {
    for (const version of [7, 8, 9, 10])
      for (const timestamp of [-4, -5, -6, -7]) {
        const { errorCode, offset } = await this.#listOffset(timestamp, version)
        this.note(`ListOffsets v${version} ${timestamp}`, `${errorName(errorCode)} offset ${offset}`)
      }
  }

  async #create(configs: object, validateOnly: boolean): Promise<string> {
    const entries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const topics = [
      { name: this.#name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: entries },
    ]
    const response = await this.#send('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly })
    return errorName(response.topics[0].errorCode)
  }

  async #listOffset(timestamp: number, version = 11) {
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: BigInt(timestamp) }]
    const request = {
      replicaId: -1,
      topics: [{ name: this.#name, partitions }],
      timeoutMs: version >= 10 ? 10_000 : 0,
    }
    return await until(`ListOffsets ${timestamp} of ${this.#name}`, WAIT_MS, async () => {
      const [found] = (await this.#send('ListOffsets', version, request)).topics[0].partitions
      return errorName(found.errorCode) === 'REQUEST_TIMED_OUT' ? null : found
    })
  }

  /** A remote read may outlast a fetch, which is then empty. */
  #fetch(offset: number): Promise<string> {
    const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 }]
    const request = { maxWaitMs: 20, minBytes: 1, topics: [{ topic: this.#name, partitions }] }
    return until(`a record at ${offset} of ${this.#name}`, WAIT_MS, async () => {
      const { responses } = await this.#send('Fetch', 12, request)
      const { errorCode, records, logStartOffset, highWatermark } = responses[0].partitions[0]
      const bytes = Buffer.concat([records ?? []].flat())
      if (errorCode === 0 && bytes.length === 0 && offset < highWatermark) return null
      const first = bytes.length === 0 ? 'none' : bytes.readBigInt64BE(0)
      return `${errorName(errorCode)} batch ${first} start ${logStartOffset} end ${highWatermark}`
    })
  }

  async #send(name: string, version: number, fields: object) {
    const api = apiByName(name)
    const outcome =
      api && (await this.#wire.send({ api, version, body: { ...defaultsOf(api.request.fields), ...fields } }))
    if (!isStruct(outcome)) throw new Error(`${name} for ${this.#name}: ${outcome}`)
    return outcome
  }
}

async function awaitFiveUploads(topic: Subject): Promise<void> {
  await topic.awaitOffset(LAST_TIERED, 49)
  await topic.awaitOffset(LOCAL_START, 40)
}

async function createUploaded(topic: Subject): Promise<void> {
  await topic.create(TIERED)
  await topic.write(55)
  await awaitFiveUploads(topic)
}

const STORIES: Record<string, (topic: Subject) => Promise<void>> = {
  async configs(topic) {
    for (const configs of CONFIGS) await topic.validateCreation(configs)
    await topic.create({})
    for (const configs of CONFIGS) await topic.alter(configs, true)
  },

  async lifecycle(topic) {
    await topic.create(TIERED)
    await topic.observe('empty')
    await topic.write(55)
    await awaitFiveUploads(topic)
    await topic.observe('uploaded')
    await topic.observeVersions()

    for (const offset of [99, 15, 5]) await topic.deleteRecords(offset)
    await topic.observe('deleted to 15')

    for (const configs of [
      DISABLED,
      { 'remote.storage.enable': null },
      NO_COPY,
      { 'cleanup.policy': 'compact' },
    ])
      await topic.alter(configs, true)
    await topic.alter({ ...DISABLED, ...DELETING })
    await topic.awaitOffset(-2, 40)
    await topic.observe('disabled')
  },

  async 'enabled-later'(topic) {
    await topic.create({ ...TIERED, ...DISABLED })
    await topic.write(55)
    await topic.observe('not tiered')
    await topic.alter(ENABLED)
    await awaitFiveUploads(topic)
    await topic.observe('uploaded')
  },

  async 'copy-disabled'(topic) {
    await createUploaded(topic)
    await topic.alter({ ...NO_COPY, 'local.retention.bytes': '-2' })
    await topic.write(20)
    await topic.observe('not copying')
    await topic.alter({ 'remote.log.copy.disable': 'false' })
    await topic.awaitOffset(LAST_TIERED, 69)
    await topic.observe('copying again')
  },

  async 'deleted-locally'(topic) {
    await createUploaded(topic)
    await topic.deleteRecords(45)
    await topic.observe('deleted to 45')
  },

  async 'total-retention'(topic) {
    await createUploaded(topic)
    await topic.alter({ 'retention.bytes': '3000000' })
    await topic.awaitOffset(-2, 20)
    await topic.observe('retained')
  },

  async 'newest-is-remote'(topic) {
    await topic.create(TIERED)
    await topic.write(55, (offset) => (offset === 25 ? 500 : offset))
    await awaitFiveUploads(topic)
    await topic.observe('uploaded')
  },
}

/** The broker must not have the topics yet. */
export async function runScenario(address: string): Promise<Observations> {
  const seen: Observations = {}
  const runs = Object.entries(STORIES).map(async ([name, story]) => {
    await using topic = new Subject(name, address, seen)
    await story(topic)
  })
  await Promise.all(runs)
  return Object.fromEntries(Object.entries(seen).sort(([a], [b]) => (a < b ? -1 : 1)))
}
