/** Reads a column's type as the catalogs of MySQL and PostgreSQL print it, such as `decimal(5,2) unsigned`. */

/** What limits the values of a column, or the items of an array column. Null is no limit. */
export type DeclaredType =
  | { readonly kind: 'number'; readonly scale: number | null }
  | { readonly kind: 'varchar'; readonly length: number | null }
  | { readonly kind: 'time' | 'datetime' | 'instant'; readonly fractionDigits: number }
  | { readonly kind: 'float32' | 'float64' | 'date' | 'other' }

const DECLARATION = /^([a-z]+(?: varying)?)(?:\((\d+)(?:,(-?\d+))?\))?(?: (with|without) time zone)?/

export const isTemporal = ({ kind }: DeclaredType): boolean => /^(date|time|datetime|instant)$/.test(kind)

export function parseDeclaredType(declaration: string): DeclaredType {
  const [, name = '', size, scale, zone] = DECLARATION.exec(declaration) ?? []
  // Also MySQL's FLOAT(M,D), which rounds as a decimal does.
  if (scale !== undefined) return { kind: 'number', scale: Number(scale) }
  if (/^((tiny|small|medium|big)?int|integer)$/.test(name)) return { kind: 'number', scale: 0 }

  // Only PostgreSQL mentions the zone. Its default is microseconds, and MySQL's is seconds.
  const fractionDigits = Number(size ?? (zone === undefined ? 0 : 6))
  switch (name) {
    case 'numeric':
      return { kind: 'number', scale: null }
    case 'float':
    case 'real':
      return { kind: 'float32' }
    case 'double':
      return { kind: 'float64' }
    case 'varchar':
    case 'character varying':
      return { kind: 'varchar', length: size === undefined ? null : Number(size) }
    case 'date':
      return { kind: 'date' }
    case 'time':
    case 'datetime':
      return { kind: name, fractionDigits }
    case 'timestamp':
      return { kind: zone === 'without' ? 'datetime' : 'instant', fractionDigits }
    default:
      return { kind: 'other' }
  }
}
