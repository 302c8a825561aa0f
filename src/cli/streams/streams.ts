/** `sluice streams reset`: deletes an application's state and offsets, so that it processes its input again. */

import type { Command } from 'commander'
import { describeTopicDeletion } from '../../admin-tools/impact/losses.ts'
import { withCounter } from '../../admin-tools/impact/record-counter.ts'
import { Client } from '../../client/index.ts'
import { executeReset, planReset, type ResetPlan } from '../../streams/topics/reset.ts'
import { type CliContext, type ClusterFlags, withCluster } from '../context.ts'
import { withClusterFlags, withPlanFlags } from '../grammar/flags.ts'
import { printResult, warn } from '../output.ts'
import { dryRunField, type PlanFlags, runWithPlan } from '../safeguards.ts'
import { listLine, withAccount } from '../unfinished-work.ts'

function runReset(
  { terminal }: CliContext,
  client: Client,
  applicationId: string,
  plan: ResetPlan,
): Promise<void> {
  const offsets = plan.hasGroup ? [`the offsets of group ${applicationId}`] : []
  const steps = [...offsets, ...plan.topics]
  let doneCount = 0
  const account = (): string[] => [
    ...listLine('Deleted', steps.slice(0, doneCount)),
    ...listLine('Not deleted, or not confirmed', steps.slice(doneCount)),
    'Repeat the command before you start the application, which would otherwise add its input to its old state.',
  ]
  return withAccount(terminal, account, (signal) =>
    executeReset(client, applicationId, plan, (topics) => {
      signal.throwIfAborted()
      doneCount = offsets.length + topics.length
    }),
  )
}

export function addStreamsCommands(program: Command, context: CliContext): void {
  const reset = program
    .command('streams')
    .description('manage applications of sluice/streams')
    .command('reset <application-id>')
    .description("delete a stopped application's internal topics and offsets, after you confirm the plan")
  withPlanFlags(withClusterFlags(reset, context), 'delete them').action(
    (applicationId: string, flags: ClusterFlags & PlanFlags) =>
      withCluster(context, flags, async (cluster) => {
        const client = new Client(cluster)
        const plan = await planReset(client, applicationId)
        const { terminal } = context
        const losses = await withCounter(cluster, (counter) => describeTopicDeletion(counter, plan.topics))
        for (const loss of losses) warn(terminal, loss)
        await runWithPlan(terminal, flags, async (execute) => {
          if (execute) await runReset(context, client, applicationId, plan)
          const verb = execute ? 'Deleted' : 'Would delete'
          const lines = [
            ...(plan.hasGroup ? [`${verb} the offsets of group ${applicationId}`] : []),
            ...plan.topics.map((topic) => `${verb} topic ${topic}`),
            execute ? 'Output topics keep their records.' : 'Nothing was changed; add --execute.',
          ]
          await printResult(terminal, flags.output, lines, { ...plan, ...dryRunField(execute) })
          return plan.hasGroup || plan.topics.length > 0
        })
      }),
  )
}
