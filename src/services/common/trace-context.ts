/** W3C Trace Context, which the services pass between HTTP requests and records. They create no spans, and need no SDK. */

export interface TraceContext {
  readonly traceparent: string
  readonly tracestate?: string
}

/** Version ff and ids of zeros are invalid. Only a later version than 00 may have more fields. */
const TRACEPARENT =
  /^(?!ff|00.{53}.)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-[!-~]{0,200})?$/
/** The standard lets a longer one be dropped. The limit matters, because every record of a request gets a copy. */
const TRACESTATE = /^[\t -~]{1,512}$/

/** Null without a valid `traceparent`. The result is safe to send as HTTP headers. */
export function readTraceContext(headerOf: (name: string) => unknown): TraceContext | null {
  const textOf = (name: string): string => {
    const value = headerOf(name)
    return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : ''
  }

  const traceparent = textOf('traceparent')
  if (!TRACEPARENT.test(traceparent)) return null
  const tracestate = textOf('tracestate')
  return TRACESTATE.test(tracestate) ? { traceparent, tracestate } : { traceparent }
}
