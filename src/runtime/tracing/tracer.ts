/** Distributed tracing, as far as the client needs it. No method throws an error of its own, so tracing cannot fail the traced work. */

export type SpanAttributes = Readonly<Record<string, string | number | boolean | undefined>>

/** The headers of a record, which may hold the context of the span that sent it. */
export type Carrier = readonly { readonly key: string; readonly value: string | Uint8Array | null }[]

export interface SpanOptions {
  readonly name: string
  readonly kind: 'PRODUCER' | 'CONSUMER' | 'CLIENT'
  readonly attributes: SpanAttributes
  /** Null starts a trace. */
  readonly parent: Span | 'active' | null
  /** A record stays in its trace: its context replaces `parent`, unless that is in the same trace. The span then links to `parent`. */
  readonly continues?: Carrier
  readonly links?: readonly Carrier[]
  /** An earlier result of `Tracer.nowMs`. By default the span starts now. */
  readonly startMs?: number | undefined
}

export interface Span {
  /** Returns a copy of `headers` that holds this span's context in place of any other. */
  inject(headers: Carrier): Carrier
  /** Calls `work` once, with this span as the active one. */
  run<T>(work: () => T): T
  /** It takes no message, because an error's message may quote a record. */
  fail(errorType: string): void
  end(attributes?: SpanAttributes): void
}

export interface Tracer {
  /** Cheap enough to read for every record. It may change, because an application can set up tracing at any time. */
  readonly isEnabled: boolean
  /** The time on the clock of the spans, which is the application's and not the client's. */
  nowMs(): number
  /** Null if the tracer is disabled or has failed. */
  startSpan(options: SpanOptions): Span | null
}
