/** The kinds of windows. A window accepts records until stream time passes its end plus `graceMs`. */
import { checkedInteger, TopologyError } from './errors.ts'

interface Graced {
  /** @internal False if `graceMs` is the default, which is too long to wait for a final result. */
  readonly hasStatedGrace: boolean
}

export interface TimeWindows extends Graced {
  readonly kind: 'time'
  readonly sizeMs: number
  readonly advanceMs: number
  readonly graceMs: number
  /** How long a window can be queried after its start. */
  readonly retentionMs: number
}

export interface SlidingWindows extends Graced {
  readonly kind: 'sliding'
  readonly sizeMs: number
  readonly graceMs: number
  readonly retentionMs: number
}

export interface SessionWindows extends Graced {
  readonly kind: 'session'
  readonly gapMs: number
  readonly graceMs: number
  /** How long a session can be queried after its end. */
  readonly retentionMs: number
}

export type Windows = TimeWindows | SlidingWindows | SessionWindows

export interface WindowOptions {
  /** How long a window takes late records after its end. Default: a day, or what a shorter `retentionMs` leaves. */
  readonly graceMs?: number | undefined
  /** Default: until the window closes. */
  readonly retentionMs?: number | undefined
}

/** Each record updates this many hopping windows at most. */
const OVERLAP_MAX = 10_000

/** For windows and joins, in Streams and in SQL. */
export const DEFAULT_GRACE_MS = 86_400_000

/** A window of `lengthMs` takes no record beyond the retention that the user has chosen. */
export function defaultGraceMs(lengthMs: number, retentionMs: number = Number.POSITIVE_INFINITY): number {
  return Math.max(0, Math.min(DEFAULT_GRACE_MS, retentionMs - lengthMs))
}

function lifetimeOf(
  lengthMs: number,
  options: WindowOptions,
): Pick<Windows, 'graceMs' | 'retentionMs' | 'hasStatedGrace'> {
  if (options.retentionMs !== undefined) checkedInteger('retentionMs', options.retentionMs, lengthMs)
  const graceMs = checkedInteger('graceMs', options.graceMs ?? defaultGraceMs(lengthMs, options.retentionMs))
  const neededMs = lengthMs + graceMs
  return {
    graceMs,
    retentionMs: checkedInteger('retentionMs', options.retentionMs ?? neededMs, neededMs),
    hasStatedGrace: options.graceMs !== undefined,
  }
}

function hopping(
  options: WindowOptions & { readonly sizeMs: number; readonly advanceMs: number },
): TimeWindows {
  const sizeMs = checkedInteger('sizeMs', options.sizeMs, 1)
  const advanceMs = checkedInteger('advanceMs', options.advanceMs, Math.ceil(sizeMs / OVERLAP_MAX))
  if (advanceMs > sizeMs) throw new TopologyError('advanceMs must not exceed sizeMs')
  return { kind: 'time', sizeMs, advanceMs, ...lifetimeOf(sizeMs, options) }
}

export const windows = {
  /** Adjacent windows, aligned to the epoch. */
  tumbling: (options: WindowOptions & { readonly sizeMs: number }): TimeWindows =>
    hopping({ ...options, advanceMs: options.sizeMs }),
  /** Overlapping windows, which start every `advanceMs`. */
  hopping,
  /** One window for each distinct set of records that lie within `sizeMs` of each other (KIP-450). */
  sliding(options: WindowOptions & { readonly sizeMs: number }): SlidingWindows {
    const sizeMs = checkedInteger('sizeMs', options.sizeMs)
    // A new window is computed from a neighbour that may start two sizes earlier.
    return { kind: 'sliding', sizeMs, ...lifetimeOf(2 * sizeMs, options) }
  },
  /** A key's records belong to one session while they are at most `gapMs` apart. */
  session(options: WindowOptions & { readonly gapMs: number }): SessionWindows {
    const gapMs = checkedInteger('gapMs', options.gapMs)
    return { kind: 'session', gapMs, ...lifetimeOf(gapMs, options) }
  },
}

/** How long after its end a window closes. */
export function closeDelayMs(windows: Windows): number {
  return windows.graceMs + (windows.kind === 'session' ? windows.gapMs : 0)
}
