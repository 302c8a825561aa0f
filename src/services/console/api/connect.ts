/** What the console shows of Connect. */

export type ConnectorConfig = Readonly<Record<string, string>>

export interface UnitState {
  readonly state: string
  readonly worker: string
  readonly trace: string | null
}

export interface ConnectorSummary extends UnitState {
  readonly name: string
  readonly type: string
  readonly plugin: string
  readonly tasks: readonly (UnitState & { readonly id: number })[]
}

export interface ConnectorView extends ConnectorSummary {
  /** With its secrets hidden. */
  readonly config: ConnectorConfig
}

/** Both are JSON, as text, because a double would round their integers. */
export interface ConnectorOffset {
  readonly partition: string
  readonly offset: string
}

export interface PluginSummary {
  readonly name: string
  readonly type: string
  readonly version: string | null
}

export interface PluginKey {
  readonly name: string
  readonly type: string
  readonly isRequired: boolean
  readonly default: string | null
  readonly documentation: string
}

export interface ConfigProblem {
  readonly key: string
  readonly message: string
}
