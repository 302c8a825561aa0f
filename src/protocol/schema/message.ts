/**
 * Declares messages and APIs. A message is a named struct with a version range, and an API is a request and a
 * response.
 *
 * Stored records use the same declarations. `flexibleSince` is the first version with compact lengths and
 * tagged fields (KIP-482), or null.
 */
import type { Fields } from './field.ts'

export interface VersionRange {
  readonly min: number
  readonly max: number
}

/** A request, a response, or the key or value of a stored record. */
export interface Message<F extends Fields = Fields> {
  readonly name: string
  readonly versions: VersionRange
  readonly flexibleSince: number | null
  readonly fields: F
}

export type Listener = 'broker' | 'controller'

/** A request and its response, which always have the same versions. */
export interface Api<Q extends Fields = Fields, R extends Fields = Fields> {
  readonly key: number
  readonly name: string
  readonly versions: VersionRange
  readonly flexibleSince: number | null
  /** The listener types on which Kafka serves the API. */
  readonly listeners: readonly Listener[]
  /** The highest version is unreleased. Only tests advertise or use it. */
  readonly latestVersionUnstable: boolean
  readonly request: Message<Q>
  readonly response: Message<R>
}

interface MessageSpec<F extends Fields> {
  readonly name: string
  /** The lowest and the highest version. */
  readonly versions: readonly [number, number]
  readonly flexibleSince?: number
  readonly fields: F
}

interface ApiSpec<Q extends Fields, R extends Fields> {
  readonly key: number
  readonly name: string
  readonly versions: readonly [number, number]
  readonly flexibleSince?: number
  readonly listeners?: readonly Listener[]
  readonly latestVersionUnstable?: boolean
  readonly request: Q
  readonly response: R
}

/** Declares a message other than a request or response. */
export function message<const F extends Fields>(spec: MessageSpec<F>): Message<F> {
  const [min, max] = spec.versions
  return {
    name: spec.name,
    versions: { min, max },
    flexibleSince: spec.flexibleSince ?? null,
    fields: spec.fields,
  }
}

/** Declares an API with the messages `<name>Request` and `<name>Response`. */
export function api<const Q extends Fields, const R extends Fields>(spec: ApiSpec<Q, R>): Api<Q, R> {
  const [min, max] = spec.versions
  const versions = { min, max }
  const flexibleSince = spec.flexibleSince ?? null
  return {
    key: spec.key,
    name: spec.name,
    versions,
    flexibleSince,
    listeners: spec.listeners ?? [],
    latestVersionUnstable: spec.latestVersionUnstable ?? false,
    request: { name: `${spec.name}Request`, versions, flexibleSince, fields: spec.request },
    response: { name: `${spec.name}Response`, versions, flexibleSince, fields: spec.response },
  }
}

/** Includes unreleased versions. */
export function hasVersion(schema: { readonly versions: VersionRange }, version: number): boolean {
  return version >= schema.versions.min && version <= schema.versions.max
}

/** Whether the version uses compact lengths and tagged fields. */
export function isFlexible(schema: { readonly flexibleSince: number | null }, version: number): boolean {
  return schema.flexibleSince !== null && version >= schema.flexibleSince
}
