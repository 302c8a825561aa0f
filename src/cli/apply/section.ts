/** What the sections of a cluster file have in common. Each one reads its entries, plans their changes and exports them. */
import type { Cluster } from '../../client/internal.ts'
import type { CliContext, ClusterFlags } from '../context.ts'
import type { ConnectionFlags } from '../profile.ts'
import type { FileValue } from './file-value.ts'
import type { Lockout } from './lockout.ts'

/** In the order of execution. */
export const SECTION_NAMES = ['topics', 'users', 'quotas', 'acls'] as const

export type SectionName = (typeof SECTION_NAMES)[number]

export interface ApplyFlags extends ClusterFlags {
  readonly file: string
  readonly execute?: boolean
  readonly dryRun?: boolean
  readonly prune?: boolean
  readonly deleteTopic?: readonly string[]
  readonly resetPasswords?: boolean
}

export interface ExportFlags extends ConnectionFlags {
  readonly output: 'yaml' | 'json'
}

/** A row of the plan. */
export interface Change {
  readonly action: 'create' | 'update' | 'delete'
  readonly kind: 'topic' | 'user' | 'quota' | 'acl'
  readonly name: string
  readonly detail: string | null
}

/** One admin call. It is safe to plan and run again after a failure. */
export interface Step {
  readonly changes: readonly Change[]
  readonly warnings?: readonly string[]
  /** Has the broker check the call without executing it. A refusal is reported at the line of `source`. */
  readonly validation?: { readonly source: FileValue; run(): Promise<unknown> }
  run(): Promise<unknown>
}

export interface Planning extends CliContext {
  readonly cluster: Cluster
  readonly flags: ApplyFlags
  readonly lockout: Lockout
}

export interface Section {
  /** Changes nothing. Reports mistakes through the entries. */
  plan(entries: FileValue, planning: Planning): Promise<Step[]>
  export(cluster: Cluster): Promise<object[]>
}

/** For a call that the broker can check in advance. */
export function validated(
  source: FileValue,
  call: (options: { readonly validateOnly: boolean }) => Promise<unknown>,
): Pick<Step, 'validation' | 'run'> {
  return {
    validation: { source, run: () => call({ validateOnly: true }) },
    run: () => call({ validateOnly: false }),
  }
}
