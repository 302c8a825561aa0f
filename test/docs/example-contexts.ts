/** What the TypeScript examples of each page take as given. An example's own declarations shadow these. */
import { ROOT } from './pages.ts'

const CLIENT = `
  import type { Client as SomeClient, Consumer, OffsetToCommit, Producer, ProducerRecord, Topic } from 'sluice/client'
  declare const client: SomeClient`

const STREAMS = `
  import type * as library from 'sluice/streams'
  import { stores, TestDriver, windowedSerializer, windows } from 'sluice/streams'
  declare const defineTopic: typeof library.defineTopic
  declare const serializers: typeof library.serializers
  type Order = { customer: string; cents: number; placedMs: number }
  declare const orders: library.Topic<string, Order>
  declare const totals: library.Topic<string, number>
  declare const payments: library.Topic<string, { cents: number }>
  declare const customers: library.Topic<string, { country: string }>
  declare const builder: library.StreamsBuilder
  declare const topology: library.Topology
  declare const streams: library.Streams
  declare function fetchRisk(order: Order): Promise<number>`

export const EXAMPLE_CONTEXTS: Readonly<Record<string, string>> = {
  'CONTRIBUTING.md': `
    import { needsCluster } from '${ROOT}/src/broker/handlers/common/access.ts'
    import { serve } from '${ROOT}/src/broker/handlers/common/handler.ts'
    import type { MetadataImage } from '${ROOT}/src/coordination/metadata/image/image.ts'
    import { describeAcls as describeThings } from '${ROOT}/src/protocol/messages/describe-acls.ts'
    type Things = { throttleTimeMs: number; errorCode: number; errorMessage: string | null; resources: [] }
    declare function errorResponse(request: unknown, errorCode: number): Things
    declare function describe(image: MetadataImage, request: unknown): Things`,

  'docs/build/client.md': CLIENT,

  'docs/build/client/producer.md': `${CLIENT}
    type Order = { total: number }
    declare const orders: Topic<string, Order>
    declare const producer: Producer
    declare const consumer: Consumer
    declare const offsets: OffsetToCommit[]
    declare const bytes: Buffer
    declare const records: ProducerRecord<string, Order>[]
    declare const source: AsyncIterable<ProducerRecord<string, Order>>
    declare const pipeline: typeof import('node:stream/promises').pipeline
    declare function report(error: unknown): void`,

  'docs/build/transactions.md': CLIENT,

  'docs/build/streams.md': STREAMS,

  'docs/reference/streams.md': STREAMS,
}
