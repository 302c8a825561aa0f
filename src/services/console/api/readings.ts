/** A part of a response that the console may have been unable to read. Pages show it with `Loaded`. */
import * as s from '../../common/http/api/schema.ts'

export type Reading<Value> =
  | { readonly status: 'current'; readonly value: Value }
  /** The value was true `ageMs` ago, and `reason` says why there is no newer one. */
  | { readonly status: 'stale'; readonly value: Value; readonly ageMs: number; readonly reason: string }
  /** The user has no right to see it. */
  | { readonly status: 'denied'; readonly reason: string }
  | { readonly status: 'failed'; readonly reason: string }

export function reading<Value>(value: s.Schema<Value>): s.Schema<Reading<Value>> {
  return s.union(
    s.object({ status: s.choice(['current']), value }),
    s.object({ status: s.choice(['stale']), value, ageMs: s.natural, reason: s.string }),
    s.object({ status: s.choice(['denied', 'failed']), reason: s.string }),
  ) as s.Schema<Reading<Value>>
}
