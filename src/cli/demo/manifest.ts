/** Records in a topic what the demo has made, because a name alone does not show who owns something. */
import type { Client, Producer } from '../../client/index.ts'
import { describeError } from '../context.ts'

export interface Resource {
  readonly kind: 'topic' | 'group' | 'subject' | 'connector' | 'stream' | 'table'
  readonly name: string
  /** Returns what tells it from another of the same name, such as a topic's id. Null if it does not exist. */
  identify(): Promise<string | null>
  create(): Promise<void>
  remove(): Promise<void>
}

const POLL_MS = 100

const labelOf = ({ kind, name }: Resource): string => `${kind} ${name}`

function foreignError(resource: Resource): Error {
  return new Error(
    `${labelOf(resource)} exists, and the demo did not make it. Choose other names with sluice demo --prefix NAME`,
  )
}

function explain(action: string, resource: Resource): (error: unknown) => never {
  return (error) => {
    throw new Error(`cannot ${action} ${labelOf(resource)}: ${describeError(error)}`, { cause: error })
  }
}

async function readEntries(client: Client, topic: string): Promise<Map<string, string>> {
  const partition = { topic, partition: 0 }
  const [end] = await client.admin.listOffsets([partition], 'latest')
  const consumer = client.consumer({ isolation: 'read_uncommitted', fetchMaxWaitMs: POLL_MS })
  const entries = new Map<string, string>()
  try {
    consumer.assign([{ ...partition, offset: 'earliest' }])
    while ((consumer.position(partition) ?? -1) < (end?.offset ?? 0)) {
      const records = (await consumer.poll({ timeoutMs: POLL_MS })).flatMap((batch) => batch.records)
      for (const { key, value } of records) entries.set(String(key), String(value))
      // A manifest starts with itself. Somebody else's topic may be long.
      if (entries.size > 0 && !entries.has(`topic ${topic}`)) break
    }
    return entries
  } finally {
    await consumer.close()
  }
}

export class Manifest {
  readonly #topic: Resource
  readonly #producer: Producer
  /** Identities by label. */
  readonly #entries: Map<string, string>

  private constructor(topic: Resource, producer: Producer, entries: Map<string, string>) {
    this.#topic = topic
    this.#producer = producer
    this.#entries = entries
  }

  /** Changes nothing. Rejects if `topic` exists and is no manifest. */
  static async read(client: Client, topic: Resource): Promise<Manifest> {
    const id = await topic.identify()
    const entries = id === null ? new Map<string, string>() : await readEntries(client, topic.name)
    if (id !== null && entries.get(labelOf(topic)) !== id) throw foreignError(topic)
    return new Manifest(topic, client.producer(), entries)
  }

  /** Such as `topic demo-orders`. */
  get labels(): string[] {
    return [...this.#entries.keys()]
  }

  topicId(name: string): string | undefined {
    return this.#entries.get(`topic ${name}`)
  }

  /** Creates those that are missing. If any name is taken, it creates none. */
  async create(resources: readonly Resource[]): Promise<void> {
    const missing: Resource[] = []
    for (const resource of [this.#topic, ...resources]) {
      const owner = await this.ownerOf(resource)
      if (owner === 'other') throw foreignError(resource)
      if (owner === 'none') missing.push(resource)
    }

    // After a crash between the two steps, the resource counts as somebody else's, which is the safe error.
    for (const resource of missing) {
      await resource.create().catch(explain('create', resource))
      const identity = await resource.identify()
      if (identity === null) throw new Error(`${labelOf(resource)} was created, but cannot be found`)
      await this.#producer.send(this.#topic.name, { key: labelOf(resource), value: identity })
      this.#entries.set(labelOf(resource), identity)
    }
  }

  /** Removes the demo's own in reverse order, and the manifest last, so that it can be repeated after a failure. */
  async *remove(resources: readonly Resource[]): AsyncGenerator<{ label: string; isRemoved: boolean }> {
    for (const resource of [this.#topic, ...resources].reverse()) {
      const label = labelOf(resource)
      const owner = this.#entries.has(label) ? await this.ownerOf(resource) : 'none'
      if (owner === 'demo') await resource.remove().catch(explain('delete', resource))
      if (owner !== 'none') yield { label, isRemoved: owner === 'demo' }
    }
  }

  async ownerOf(resource: Resource): Promise<'none' | 'demo' | 'other'> {
    const identity = await resource.identify().catch(explain('look up', resource))
    if (identity === null) return 'none'
    return identity === this.#entries.get(labelOf(resource)) ? 'demo' : 'other'
  }
}
