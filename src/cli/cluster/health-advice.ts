/** The next step after the problems of `cluster health` that no waiting ends. */

import type { HealthReport as Health } from '../../admin-tools/health.ts'
import { ClientError } from '../../client/index.ts'
import { shellWord } from '../command-line.ts'
import { type CliContext, describeError } from '../context.ts'

/** A voter with a new disk can join only through a quorum of the others. */
export function lacksVoters({ quorumProblem, nodes }: Health): boolean {
  const voters = nodes.filter(({ isVoter }) => isVoter)
  const intactCount = voters.filter(({ isRejoining }) => !isRejoining).length
  return quorumProblem !== null && voters.length > 0 && 2 * intactCount <= voters.length
}

export function isForeignBackup(warning: string): boolean {
  return warning.includes('holds the backup of another cluster')
}

/** Null unless the caller has named the cluster's directory, as the script in that directory does. */
function deployCommand({ terminal, world }: CliContext, name: string): string | null {
  const directory = terminal.environment.SLUICE_DEPLOYMENT
  if (!directory) return null
  const script = `${directory}/sluice`
  return `  ${world.readFile?.(script) ? shellWord(script) : 'sluice'} deploy ${name}`
}

function advice(context: CliContext, sentence: string, name: string): string[] {
  const command = deployCommand(context, name)
  return command === null ? [] : [sentence, command]
}

const START = 'This starts the nodes, or says what their disks need:'

export function healthAdvice(context: CliContext, health: Health): string[] {
  if (lacksVoters(health))
    return [
      'Most voters have lost their disks. If those are gone for good, continue with the data that is left:',
      deployCommand(context, 'recover') ??
        'run `sluice deploy recover`, or `sluice recover` on a voter that has its data.',
    ]
  if (health.quorumProblem?.startsWith('No controller quorum')) return advice(context, START, 'start')
  return health.warnings.some(isForeignBackup)
    ? advice(context, 'To replace this cluster with the one in the backup:', 'restore')
    : []
}

/** For the error of a cluster whose brokers do not respond. */
export function withAdvice(context: CliContext, error: unknown): unknown {
  const lines = error instanceof ClientError && error.retriable ? advice(context, START, 'start') : []
  if (lines.length === 0) return error
  // Docker accepts and closes the connections of a node that does not listen yet, and a deployment's listeners do use TLS.
  const problem = describeError(error).replace('; check that the listener uses TLS', '')
  return new Error([problem, ...lines].join('\n'), { cause: error })
}
