/** One state for a whole connector, for the CLI and the console. Connect calls a connector RUNNING even if all its tasks have failed. */

export interface UnitStatus {
  readonly state: string
  /** Kafka's workers report none. */
  readonly problems?: readonly { readonly kind: string }[] | undefined
}

export interface ConnectorStatus {
  readonly connector: UnitStatus
  readonly tasks: readonly UnitStatus[]
}

/** The worst that applies: FAILED, DEGRADED (some tasks have failed), RESTARTING, STALLED, WARNING, or the connector's own state. */
export function overallState({ connector, tasks }: ConnectorStatus): string {
  if (connector.state !== 'RUNNING') return connector.state

  const failedCount = tasks.filter(({ state }) => state === 'FAILED').length
  if (failedCount > 0) return failedCount === tasks.length ? 'FAILED' : 'DEGRADED'
  if (tasks.some(({ state }) => state === 'RESTARTING')) return 'RESTARTING'

  const problems = [connector, ...tasks].flatMap(({ problems = [] }) => problems)
  if (problems.length === 0) return 'RUNNING'
  return problems.every(({ kind }) => kind === 'warning') ? 'WARNING' : 'STALLED'
}
