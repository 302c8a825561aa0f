/** Balance (1001): Sluice's API for the balancer. The active controller serves it. */
import { spreadRecords } from '../../coordination/balancer/client-spread.ts'
import { describeBalance } from '../../coordination/balancer/describe.ts'
import { releaseRecords } from '../../coordination/balancer/manual-assignments.ts'
import { flagRecords, hasFlag } from '../../coordination/balancer/marks.ts'
import type { BrokerWork } from '../../coordination/balancer/work-history.ts'
import type { MetadataDecision } from '../../coordination/metadata/decision.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { invalidRequest, type Problem } from '../../coordination/problem.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type BalanceRequest, balance, balanceAction } from '../../protocol/extensions/balance.ts'
import { COMMAND_TIMEOUT_MS, type ControllerCommand } from '../controller/commands/command.ts'
import { dependsOn, needsNamedRight } from './common/access.ts'
import { serveByController } from './common/handler.ts'

function decideAction(
  image: MetadataImage,
  { action, topics }: BalanceRequest,
  work: ReadonlyMap<number, BrokerWork>,
): MetadataDecision<Problem | null> {
  if (action === balanceAction.stop) return { records: flagRecords(image, 'requested', false), reply: null }
  if (action === balanceAction.run)
    return { records: [...flagRecords(image, 'requested', true), ...spreadRecords(image, work)], reply: null }
  if (action !== balanceAction.release)
    return { records: [], reply: invalidRequest(`Unknown action ${action}`) }
  const unknown = topics.find((name) => !image.topicIds.has(name))
  if (unknown !== undefined)
    return {
      records: [],
      reply: {
        errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION,
        errorMessage: `Topic ${unknown} does not exist`,
      },
    }
  return {
    records: [...new Set(topics)].flatMap((name) => releaseRecords(image, image.topicIds.get(name) ?? '')),
    reply: null,
  }
}

export const balanceCommand: ControllerCommand<
  typeof balance.request.fields,
  typeof balance.response.fields
> = {
  api: balance,
  timeoutMs: () => COMMAND_TIMEOUT_MS,
  errorResponse: (_request, errorCode, errorMessage) => ({ throttleTimeMs: 0, errorCode, errorMessage }),
  async execute(request, { quorum, balancer }) {
    const problem =
      request.action === balanceAction.describe
        ? null
        : await quorum.submit((image) => decideAction(image, request, balancer.work))
    if (problem !== null) return { throttleTimeMs: 0, ...problem }
    const { image, plan, obstacles, loads } = await balancer.propose()
    return {
      throttleTimeMs: 0,
      errorCode: errorCode.NONE,
      errorMessage: null,
      isEnabled: balancer.isEnabled,
      isRequested: hasFlag(quorum.image, 'requested'),
      obstacles,
      ...describeBalance(image, plan, loads, balancer.work),
    }
  },
}

export const balanceHandler = serveByController(
  balanceCommand,
  dependsOn(({ action }) =>
    needsNamedRight(action === balanceAction.describe ? 'DESCRIBE' : 'ALTER', balanceCommand.errorResponse),
  ),
)
