/**
 * The unit in which usage is stored, and its record in the usage topic.
 *
 * A page holds running totals that one broker metered in one hour. A newer version replaces the older ones, so a
 * repeated write counts nothing twice, and compaction keeps one record per page.
 */

export const HOUR_MS = 3_600_000

export interface UsageRow {
  readonly topic: string
  /** Null for storage, which a broker meters per topic. */
  readonly principal: string | null
  readonly bytesIn: number
  readonly bytesOut: number
  readonly storedByteHours: number
  /** In tiered storage. Pages of earlier releases lack it. */
  readonly remoteByteHours: number
}

export interface UsagePage {
  readonly hourMs: number
  /** Unique in the cluster. It is the record's key. */
  readonly id: string
  readonly rows: readonly UsageRow[]
}

const FORMAT_VERSION = 0

const isAmount = (value: unknown): boolean => Number.isFinite(value) && (value as number) >= 0

function isRow(value: unknown): boolean {
  const {
    topic,
    principal,
    bytesIn,
    bytesOut,
    storedByteHours,
    remoteByteHours = 0,
  } = (value ?? {}) as Partial<UsageRow>
  const hasNames = typeof topic === 'string' && (principal === null || typeof principal === 'string')
  return hasNames && [bytesIn, bytesOut, storedByteHours, remoteByteHours].every(isAmount)
}

export function isPage(value: unknown): value is UsagePage {
  const { hourMs, id, rows } = (value ?? {}) as Partial<UsagePage>
  return Number.isSafeInteger(hourMs) && typeof id === 'string' && Array.isArray(rows) && rows.every(isRow)
}

/** JSON, so that any consumer can export the topic. */
export function encodePage({ hourMs, id, rows }: UsagePage): Buffer {
  return Buffer.from(JSON.stringify({ version: FORMAT_VERSION, hourMs, id, rows }))
}

/** Returns null for anything but a page in this version's format. */
export function decodePage(bytes: Buffer): UsagePage | null {
  try {
    const value: { readonly version?: unknown } = JSON.parse(bytes.toString())
    if (value.version !== FORMAT_VERSION || !isPage(value)) return null
    const rows = value.rows.map((row) => ({ ...row, remoteByteHours: row.remoteByteHours ?? 0 }))
    return { hourMs: value.hourMs, id: value.id, rows }
  } catch {
    return null
  }
}
