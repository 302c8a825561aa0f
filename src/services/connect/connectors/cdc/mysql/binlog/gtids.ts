/** The transactions that a reader has seen, in the notations of MySQL and MariaDB. */

export interface GtidSet {
  add(gtid: string): void
  toString(): string
}

/** Both ends are included. */
type Interval = [first: bigint, last: bigint]

export function formatUuid(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function uint64(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64LE(BigInt(value))
  return bytes
}

const partsOf = (text: string): string[] => text.split(/[\s,]+/).filter((part) => part !== '')

/** Such as `UUID:1-5:7:TAG:1-2,UUID:1`. */
export class MysqlGtidSet implements GtidSet {
  /** By `UUID` or `UUID:TAG`. The intervals are sorted, and do not touch. */
  readonly #sources = new Map<string, Interval[]>()

  constructor(text: string) {
    for (const part of partsOf(text)) this.add(part)
  }

  add(gtid: string): void {
    const [uuid = '', ...items] = gtid.toLowerCase().split(':')
    let source = uuid
    for (const item of items) {
      const [first = '', last = first] = item.split('-')
      if (/^\d/.test(item)) this.#merge(source, [BigInt(first), BigInt(last)])
      else source = `${uuid}:${item}`
    }
  }

  toString(): string {
    const format = ([first, last]: Interval): string => (first === last ? `${first}` : `${first}-${last}`)
    return [...this.#sources].map(([source, own]) => `${source}:${own.map(format).join(':')}`).join()
  }

  /** For COM_BINLOG_DUMP_GTID. Only servers that know tags read the format that has them. */
  encode(): Buffer {
    const hasTags = [...this.#sources.keys()].some((source) => source.includes(':'))
    const count = BigInt(this.#sources.size)
    const parts = [uint64(hasTags ? (1n << 56n) | (count << 8n) | 1n : count)]
    for (const [source, intervals] of this.#sources) {
      const [uuid = '', tag = ''] = source.split(':')
      parts.push(Buffer.from(uuid.replaceAll('-', ''), 'hex'))
      if (hasTags) parts.push(Buffer.of(tag.length << 1), Buffer.from(tag))
      parts.push(uint64(intervals.length))
      for (const [first, last] of intervals) parts.push(uint64(first), uint64(last + 1n))
    }
    return Buffer.concat(parts)
  }

  #merge(source: string, added: Interval): void {
    const sorted = [...(this.#sources.get(source) ?? []), added].sort(([a], [b]) => Number(a - b))
    const merged: Interval[] = []
    for (const interval of sorted) {
      const previous = merged.at(-1)
      if (previous === undefined || interval[0] > previous[1] + 1n) merged.push(interval)
      else if (interval[1] > previous[1]) previous[1] = interval[1]
    }
    this.#sources.set(source, merged)
  }
}

/** The last transaction of each domain, such as `0-1-45,1-2-7`. */
export class MariadbGtidSet implements GtidSet {
  readonly #domains = new Map<number, string>()

  constructor(text: string) {
    for (const part of partsOf(text)) this.add(part)
  }

  add(gtid: string): void {
    this.#domains.set(Number.parseInt(gtid, 10), gtid)
  }

  /** Whether each domain of `other` is at least as far here. */
  covers(other: MariadbGtidSet): boolean {
    const sequenceOf = (gtid = '0'): bigint => BigInt(gtid.slice(gtid.lastIndexOf('-') + 1))
    return [...other.#domains].every(
      ([domain, gtid]) => sequenceOf(this.#domains.get(domain)) >= sequenceOf(gtid),
    )
  }

  toString(): string {
    return [...this.#domains.values()].join()
  }
}
