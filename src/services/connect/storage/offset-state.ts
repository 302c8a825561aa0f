/** The offsets of source connectors, in the records of Kafka Connect's offset topic. */
import type { StateRecord } from '../../common/fenced-writer.ts'
import type { SourceOffset, SourcePartition } from '../api/index.ts'
import { sourcePartitionKey } from '../api/records.ts'
import { parseExactJson, printExactJson } from '../converters/exact-json.ts'

export interface OffsetEntry {
  readonly partition: SourcePartition
  readonly offset: SourceOffset | null
}

export class OffsetState {
  /** By connector and canonical partition. */
  readonly #entries = new Map<string, Map<string, OffsetEntry & { readonly key: string }>>()

  get(connector: string, partition: SourcePartition): SourceOffset | null {
    return this.#entries.get(connector)?.get(sourcePartitionKey(partition))?.offset ?? null
  }

  list(connector: string): OffsetEntry[] {
    return [...(this.#entries.get(connector)?.values() ?? [])].map(({ partition, offset }) => ({
      partition,
      offset,
    }))
  }

  /** Java orders a partition's fields by their hashes. Its key is kept, so that compaction replaces its record. */
  recordOf(connector: string, { partition, offset }: OffsetEntry): StateRecord {
    const canonical = sourcePartitionKey(partition)
    const key =
      this.#entries.get(connector)?.get(canonical)?.key ?? `[${JSON.stringify(connector)},${canonical}]`
    return { key, value: offset && printExactJson(offset) }
  }

  readonly apply = ({ key, value }: StateRecord): void => {
    const [connector, partition] = parseExactJson(key) as [string, SourcePartition]
    const entries = this.#entries.get(connector) ?? new Map()
    const canonical = sourcePartitionKey(partition)
    if (value === null) entries.delete(canonical)
    else entries.set(canonical, { key, partition, offset: parseExactJson(value) })
    if (entries.size === 0) this.#entries.delete(connector)
    else this.#entries.set(connector, entries)
  }
}
