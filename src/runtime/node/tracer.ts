/** A `Tracer` on `@opentelemetry/api`, an optional peer that is loaded only once the application has registered an SDK. */
import { createRequire } from 'node:module'
import type * as otel from '@opentelemetry/api'
import { messageOf } from '../../common/errors.ts'
import type { Carrier, Span, SpanAttributes, SpanOptions, Tracer } from '../tracing/tracer.ts'
import { emitWarning } from './diagnostics.ts'

type Api = typeof otel

/** Every copy of the API's version 1 keeps the registered SDK under this global. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1')
const globals = globalThis as { readonly [REGISTRY]?: { readonly trace?: unknown } }

const HEADER_GETTER: otel.TextMapGetter<Carrier> = {
  keys: (headers) => headers.map(({ key }) => key),
  get(headers, name) {
    const value = headers.findLast(({ key }) => key === name)?.value ?? undefined
    return typeof value === 'object' ? Buffer.from(value).toString() : value
  },
}

/** Undefined until it is needed, and null if it is missing. */
let loadedApi: Api | null | undefined
let hasReportedFailure = false

function loadApi(): Api | null {
  try {
    const requireModule = createRequire(import.meta.url)
    return requireModule('@opentelemetry/api')
  } catch {
    emitWarning(
      "Sluice creates no spans: it cannot load @opentelemetry/api. Install that package and keep it out of your bundle, or set the client's tracing option to false",
    )
    return null
  }
}

/** Samplers, span processors and propagators are the application's code, and may throw for every record. */
function guarded<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch (error) {
    if (!hasReportedFailure)
      emitWarning(`Traces are incomplete, because the OpenTelemetry SDK has failed: ${messageOf(error)}`)
    hasReportedFailure = true
    return undefined
  }
}

/** Returns a function that returns or throws what `work` did. */
function capture<T>(work: () => T): () => T {
  try {
    const result = work()
    return () => result
  } catch (error) {
    return () => {
      throw error
    }
  }
}

class NodeSpan implements Span {
  readonly context: otel.Context
  readonly #api: Api
  readonly #span: otel.Span

  constructor(api: Api, span: otel.Span, parent: otel.Context) {
    this.context = api.trace.setSpan(parent, span)
    this.#api = api
    this.#span = span
  }

  inject(headers: Carrier): Carrier {
    const injected = guarded(() => {
      const fields: Record<string, unknown> = {}
      this.#api.propagation.inject(this.context, fields)
      const added = Object.entries(fields).map(([key, value]) => ({ key, value: String(value) }))
      // A `tracestate` describes the `traceparent` beside it, so it must not outlive that.
      const isReplaced = (key: string): boolean =>
        Object.hasOwn(fields, key) || (key === 'tracestate' && 'traceparent' in fields)
      return [...headers.filter(({ key }) => !isReplaced(key)), ...added]
    })
    return injected ?? headers
  }

  run<T>(work: () => T): T {
    // The context manager may fail before or after it calls `work`, whose own error must reach the caller.
    let outcome = work
    guarded(() =>
      this.#api.context.with(this.context, () => {
        outcome = capture(work)
      }),
    )
    return outcome()
  }

  fail(errorType: string): void {
    guarded(() =>
      this.#span.setAttribute('error.type', errorType).setStatus({ code: this.#api.SpanStatusCode.ERROR }),
    )
  }

  end(attributes: SpanAttributes = {}): void {
    guarded(() => this.#span.setAttributes(attributes).end())
  }
}

function contextOf(api: Api, parent: SpanOptions['parent']): otel.Context {
  if (parent instanceof NodeSpan) return parent.context
  return parent === 'active' ? api.context.active() : api.ROOT_CONTEXT
}

function parentOf(api: Api, { parent, continues = [] }: SpanOptions): otel.Context {
  const local = contextOf(api, parent)
  const carried = api.propagation.extract(local, continues, HEADER_GETTER)
  const traceId = api.trace.getSpanContext(local)?.traceId
  return traceId !== undefined && traceId === api.trace.getSpanContext(carried)?.traceId ? local : carried
}

function linksOf(api: Api, { links = [] }: SpanOptions): otel.Link[] {
  return links.flatMap((headers) => {
    const context = api.trace.getSpanContext(
      api.propagation.extract(api.ROOT_CONTEXT, headers, HEADER_GETTER),
    )
    return context === undefined ? [] : [{ context }]
  })
}

function registeredApi(): Api | null {
  if (globals[REGISTRY]?.trace === undefined) return null
  if (loadedApi === undefined) loadedApi = loadApi()
  return loadedApi
}

/** Every span gets the `shared` attributes. */
export function createNodeTracer(shared: SpanAttributes): Tracer {
  const start = (api: Api, options: SpanOptions): Span => {
    const parent = parentOf(api, options)
    const kind = api.SpanKind[options.kind]
    const attributes = { ...shared, ...options.attributes }
    const links = linksOf(api, options)
    const span = api.trace.getTracer('sluice').startSpan(options.name, { kind, attributes, links }, parent)
    return new NodeSpan(api, span, parent)
  }

  return {
    get isEnabled() {
      return registeredApi() !== null
    },
    startSpan(options) {
      const api = registeredApi()
      return api && (guarded(() => start(api, options)) ?? null)
    },
  }
}
