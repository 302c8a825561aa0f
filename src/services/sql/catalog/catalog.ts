/** The streams, tables, types and queries, and the commands that change them. Commands are stored, so they hold finished plans. */
import { SqlError, TOPIC_ADVICE } from '../errors.ts'
import type { Plan } from '../planner/plan.ts'
import { quoteName, type SqlType } from '../types/sql-types.ts'
import { type Lineage, lineageOf, mergeLineages } from './lineage.ts'
import type { Source } from './source.ts'

/** Raise it when a command or a plan gets a form that this version would misread. */
export const COMMAND_VERSION = 4

export interface PersistentQuery {
  readonly id: string
  /** The sequence of the command that created it. An id can be used again, so this is part of the application's id. */
  readonly epoch: number
  readonly statement: string
  readonly plan: Plan
  /** The names of the streams and tables that it reads. */
  readonly reads: readonly string[]
  /** The stream or table that it writes, or for CREATE SOURCE TABLE the one that it holds. */
  readonly writes: string
  /** The properties that applied to its statement. */
  readonly properties: Readonly<Record<string, string>>
  readonly isPaused: boolean
  /** The ids of the latest failures that SKIP has named. */
  readonly skipped?: readonly string[] | undefined
}

/** Null removes the entry. */
export type Change =
  | { readonly of: 'sources'; readonly name: string; readonly value: Source | null }
  | { readonly of: 'types'; readonly name: string; readonly value: SqlType | null }
  | { readonly of: 'queries'; readonly name: string; readonly value: PersistentQuery | null }

export interface Command {
  readonly version: number
  /** The sequence of the catalog that it was planned on. It has no effect on any other. */
  readonly base: number
  /** The kind of object, its name and the action, separated by slashes. */
  readonly id: string
  readonly statement: string
  readonly changes: readonly Change[]
}

export interface Catalog {
  /** The number of commands that have been applied. */
  readonly sequence: number
  readonly sources: ReadonlyMap<string, Source>
  readonly types: ReadonlyMap<string, SqlType>
  readonly queries: ReadonlyMap<string, PersistentQuery>
  /**
   * The topics that queries write or have written, for as long as a stream or table names them. The records outlast their query. No command
   * holds this, so it also covers the commands of earlier releases.
   */
  readonly written: ReadonlyMap<string, Lineage>
}

export const EMPTY_CATALOG: Catalog = {
  sequence: 0,
  sources: new Map(),
  types: new Map(),
  queries: new Map(),
  written: new Map(),
}

/** Returns `catalog` itself if another command came first. */
export function applyCommand(catalog: Catalog, { version, base, changes }: Command): Catalog {
  if (!(version <= COMMAND_VERSION))
    throw new Error(
      `A command has version ${version}, but this server reads versions up to ${COMMAND_VERSION}. Upgrade it.`,
    )
  if (base !== catalog.sequence) return catalog
  const next = {
    sequence: base + 1,
    sources: new Map(catalog.sources),
    types: new Map(catalog.types),
    queries: new Map(catalog.queries),
  }
  for (const { of, name, value } of changes) {
    if (value === null) next[of].delete(name)
    else next[of].set(name, value as never)
  }
  return { ...next, written: writtenAfter(changes, catalog.written, next.sources) }
}

function writtenAfter(
  changes: readonly Change[],
  before: Catalog['written'],
  sources: Catalog['sources'],
): Catalog['written'] {
  const named = new Set([...sources.values()].map(({ topic }) => topic))
  const written = new Map([...before].filter(([topic]) => named.has(topic)))
  for (const { of, value } of changes) {
    if (of !== 'queries' || !value?.plan.sink) continue
    const { topic } = value.plan.sink
    written.set(topic, mergeLineages([written.get(topic), lineageOf(value.plan.root, written)]))
  }
  return written
}

export function requireSource({ sources }: Catalog, name: string): Source {
  const source = sources.get(name)
  if (source !== undefined) return source
  const similar = [...sources.keys()].find((other) => other.toUpperCase() === name.toUpperCase())
  const hint =
    similar === undefined
      ? ` ${TOPIC_ADVICE}`
      : ` Did you mean ${quoteName(similar)}? Names without quotes are read in upper case.`
  throw new SqlError(`The stream or table ${quoteName(name)} does not exist.${hint}`)
}

export function queriesWriting({ queries }: Catalog, name: string): PersistentQuery[] {
  return [...queries.values()].filter(({ writes }) => writes === name)
}

export function queriesReading({ queries }: Catalog, name: string): PersistentQuery[] {
  return [...queries.values()].filter(({ reads, writes }) => reads.includes(name) && writes !== name)
}
