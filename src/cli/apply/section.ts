/** What the sections of a cluster file have in common. Each one reads its entries, plans their changes and exports them. */

import type { RecordCounter } from '../../admin-tools/impact/record-counter.ts'
import type { Admin, Cluster } from '../../client/internal.ts'
import type { CommandWords } from '../command-line.ts'
import type { ConnectFlags } from '../connector/connect-client.ts'
import type { CliContext, ClusterFlags } from '../context.ts'
import type { ConnectionFlags } from '../profile.ts'
import type { RegistryFlags } from '../schema/registry-flags.ts'
import type { FileValue } from './file-value.ts'
import type { Lockout } from './lockout.ts'
import type { Scope } from './scope.ts'

/** The sections that need no service. */
export const BROKER_SECTION_NAMES = ['topics', 'users', 'quotas', 'acls'] as const

/** In the order of execution. */
export const SECTION_NAMES = [...BROKER_SECTION_NAMES, 'schemas', 'connectors'] as const

export type SectionName = (typeof SECTION_NAMES)[number]

export interface ApplyFlags extends ClusterFlags, RegistryFlags, ConnectFlags {
  readonly file: readonly string[]
  readonly secretsDir: string
  readonly execute?: boolean
  readonly dryRun?: boolean
  readonly prune?: boolean
  readonly only?: readonly string[]
  readonly deleteTopic?: readonly string[]
  readonly deleteUser?: readonly string[]
  readonly deleteSubject?: readonly string[]
  readonly deleteConnector?: readonly string[]
  readonly resetPasswords?: boolean
}

export interface ExportFlags extends ConnectionFlags, RegistryFlags, ConnectFlags {
  readonly output: 'yaml' | 'json'
}

/** What one document adds to a section. */
export interface Contribution {
  readonly section: SectionName
  readonly source: FileValue
  readonly entries: readonly FileValue[]
  /** Set for a KafkaUser, which says nothing about other users. */
  readonly user?: string
}

/** A row of the plan. */
export interface Change {
  readonly action: 'create' | 'update' | 'delete'
  readonly kind: 'topic' | 'user' | 'quota' | 'acl' | 'subject' | 'connector'
  readonly name: string
  readonly detail: string | null
}

/** An admin call that takes many items, and that the broker can check without executing it. */
export type BatchCall<Item> = (
  admin: Admin,
  items: readonly Item[],
  options: { readonly validateOnly: boolean },
) => Promise<unknown>

/** Steps with the same `call` share requests. A refusal is reported at the line of `source`. */
export interface BatchItem {
  readonly call: BatchCall<never>
  readonly item: unknown
  readonly source: FileValue
}

export type Run = () => Promise<unknown>

/** One admin call, or one item of it. It is safe to plan and run again after a failure. */
export type Step = {
  readonly changes: readonly Change[]
  readonly warnings?: readonly string[]
  /** Says what the call destroys. It is called only once the whole plan is valid. */
  describeLosses?(counter: RecordCounter): Promise<readonly string[]> | readonly string[]
  /** The commands that reverse the call. */
  readonly undo?: readonly CommandWords[]
} & ({ readonly run: Run } | BatchItem)

export interface Planning extends CliContext {
  readonly cluster: Cluster
  readonly flags: ApplyFlags
  readonly lockout: Lockout
  readonly scope: Scope
  /** Whether to delete this user's unlisted passwords, ACLs or quotas. Null stands for those that belong to no single user. */
  prunesUser(user: string | null): boolean
}

export interface Exporting extends CliContext {
  readonly flags: ExportFlags
}

export interface Section {
  /** Changes nothing. Reports mistakes through the entries. */
  plan(entries: FileValue, planning: Planning): Promise<Step[]>
  export(cluster: Cluster, exporting: Exporting): Promise<object[]>
}

export function batchItem<Item>(source: FileValue, call: BatchCall<Item>, item: Item): BatchItem {
  return { source, call, item }
}
