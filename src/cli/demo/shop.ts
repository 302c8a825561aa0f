/** The demo's traffic: a producer of orders, a group that bills them, and one that ships them too slowly. */
import type { Client, ConsumerRecord, Producer } from '../../client/index.ts'
import { failedRecord } from '../../client/internal.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Random } from '../../runtime/random.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { writeFrame } from '../../serde/framing.ts'
import type { ResolvedSchema } from '../../serde/registry/client.ts'

export const DEMO_PREFIX = 'demo'
export const CLIENT_ID = 'sluice-demo'

const FIRST_ORDERS = 100
const ORDER_INTERVAL_MS = 200
const SHIPPING_MS = 1_000
const INVALID_EVERY = 40
const GROUP_OPTIONS = { autoCommitIntervalMs: 1_000, sessionTimeoutMs: 10_000 }

export const PAYMENT_SCHEMA = JSON.stringify({
  type: 'record',
  namespace: 'sluice.demo',
  name: 'Payment',
  fields: [
    { name: 'order_id', type: 'string' },
    { name: 'amount', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
    { name: 'method', type: { type: 'enum', name: 'Method', symbols: ['CARD', 'INVOICE'] } },
    { name: 'paid_at', type: { type: 'long', logicalType: 'timestamp-millis' } },
  ],
})

const SUFFIXES = {
  manifest: 'manifest',
  orders: 'orders',
  deadLetters: 'orders-dead',
  payments: 'payments',
  pageviews: 'pageviews',
  spending: 'spending',
  billing: 'billing',
  shipping: 'shipping',
}

export type Names = Readonly<typeof SUFFIXES>

export function namesOf(prefix: string): Names {
  return Object.fromEntries(
    Object.entries(SUFFIXES).map(([key, suffix]) => [key, `${prefix}-${suffix}`]),
  ) as Names
}

interface ShopOptions {
  readonly client: Client
  readonly producer: Producer
  readonly clock: Clock
  readonly random: Random
  readonly names: Names
  /** Without a registry, no payments are written. */
  readonly paymentSchema: ResolvedSchema | undefined
}

export class Shop {
  readonly #options: ShopOptions
  #orderCount = 0

  constructor(options: ShopOptions) {
    this.#options = options
  }

  /** Writes enough orders that there is something to see at once. */
  async open(): Promise<void> {
    await Promise.all(Array.from({ length: FIRST_ORDERS }, () => this.#order()))
  }

  /** Runs until `stop` aborts. A failure of one part stops the others. */
  async run(stop: AbortController): Promise<void> {
    const { clock, names } = this.#options
    const { signal } = stop
    const parts = [
      this.#takeOrders(signal),
      this.#consume(names.billing, signal, (record) => this.#bill(record)),
      this.#consume(names.shipping, signal, () => pause(clock, SHIPPING_MS, signal)),
    ]
    await Promise.allSettled(parts.map((part) => part.finally(() => stop.abort())))
    await Promise.all(parts)
  }

  async #takeOrders(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#order()
      await pause(this.#options.clock, ORDER_INTERVAL_MS, signal)
    }
  }

  async #order(): Promise<void> {
    const { producer, random, names } = this.#options
    const product = 10 + random.below(40)
    const quantity = ++this.#orderCount % INVALID_EVERY === 0 ? 0 : 1 + random.below(5)
    const order = {
      order_id: `order-${random.bytes(5).toString('hex')}`,
      product_id: `product-${product}`,
      quantity,
      total: (quantity * (product * 100 - 1)) / 100,
    }
    await producer.send(names.orders, {
      key: `user-${10 + random.below(90)}`,
      value: JSON.stringify(order),
      headers: { channel: random.below(3) === 0 ? 'app' : 'web' },
    })
  }

  async #consume(
    groupId: string,
    signal: AbortSignal,
    handle: (record: ConsumerRecord) => Promise<void>,
  ): Promise<void> {
    const { client, names } = this.#options
    const consumer = client.consumer({ groupId, topics: [names.orders], ...GROUP_OPTIONS })
    try {
      for await (const record of consumer.records({ signal })) await handle(record)
    } finally {
      await consumer.close()
    }
  }

  async #bill(record: ConsumerRecord): Promise<void> {
    const { producer, names } = this.#options
    let payment: Buffer | undefined
    try {
      payment = this.#paymentFor(record)
    } catch (error) {
      await producer.send(names.deadLetters, failedRecord(record, names.billing, 1, error))
    }
    if (payment !== undefined) await producer.send(names.payments, { key: record.key, value: payment })
  }

  /** Throws for an invalid order, which may also be one that a user has typed. */
  #paymentFor(record: ConsumerRecord): Buffer | undefined {
    const { paymentSchema, clock, random } = this.#options
    const { order_id, quantity, total } = JSON.parse(String(record.value))
    if (!(quantity >= 1)) throw new RangeError('The quantity must be at least 1')
    if (paymentSchema === undefined) return undefined

    const payment = {
      order_id,
      amount: total,
      method: random.below(4) === 0 ? 'INVOICE' : 'CARD',
      paid_at: new Date(clock.wallMs()).toISOString(),
    }
    return writeFrame(paymentSchema.id, paymentSchema.schema.codec().encodeReadable(JSON.stringify(payment)))
  }
}
