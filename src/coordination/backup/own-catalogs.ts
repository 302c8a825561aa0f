/**
 * Tells the catalogs that this cluster wrote from those that a copy of it wrote under the same backup id.
 *
 * A leader commits a catalog's name before it writes the object, and lists the catalogs before it confirms it. So of two clusters
 * that write at the same time, at least one finds the other's catalog, before it confirms a point or deletes anything.
 */
import type { BackupState, OwnCatalogs } from './backup-state.ts'

/** They are a part of one config value. */
const RESERVED_MAX = 64
const SEQUENCE_MAX = 999_999_999_999

/** Names sort as their catalogs were written. */
export function catalogName(epoch: number, sequence: number): string {
  return `${String(epoch).padStart(10, '0')}-${String(sequence).padStart(12, '0')}`
}

export function noCatalogs(epoch: number): OwnCatalogs {
  return { epoch, confirmed: null, floor: '', reserved: [] }
}

/** Release 0.2.0 committed no names, so every catalog up to its last epoch counts as this cluster's. */
export function ownCatalogsOf({ epoch, catalogs }: BackupState): OwnCatalogs {
  return catalogs?.epoch === epoch
    ? catalogs
    : { ...noCatalogs(epoch), floor: catalogName(epoch, SEQUENCE_MAX) }
}

export function withReserved(own: OwnCatalogs, name: string): OwnCatalogs {
  const reserved = [...own.reserved, name]
  const floor = reserved.length > RESERVED_MAX ? (reserved.shift() as string) : own.floor
  return { ...own, floor, reserved }
}

export function withConfirmed({ epoch }: OwnCatalogs, name: string): OwnCatalogs {
  return { epoch, confirmed: name, floor: name, reserved: [] }
}

export function isOwnCatalog({ floor, reserved }: OwnCatalogs, name: string): boolean {
  return name <= floor || reserved.includes(name)
}

/** Whether no write of this cluster can still put a catalog above `name`. */
export function isLastCatalog({ floor, reserved }: OwnCatalogs, name: string): boolean {
  return name === (reserved.at(-1) ?? floor)
}
