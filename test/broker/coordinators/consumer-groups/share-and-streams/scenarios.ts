/** All conversations about share and streams groups. They run in this order, on one broker. */
import type { RawConnection } from '../../../../cluster/support/raw-connection.ts'
import { ShareConversation, shareScenarios } from './share.ts'
import { StreamsConversation, streamsScenarios } from './streams.ts'

export const settings = {
  'group.initial.rebalance.delay.ms': '0',
  'group.share.max.size': '3',
  'group.streams.initial.rebalance.delay.ms': '0',
}

export const scenarioNames = Object.keys({ ...shareScenarios, ...streamsScenarios })

export async function transcriptOf(raw: RawConnection, name: string, settleMs: number): Promise<string[]> {
  const group = new (name in shareScenarios ? ShareConversation : StreamsConversation)(raw, name, settleMs)
  await group.createTopic()
  await (shareScenarios[name] ?? streamsScenarios[name])(group)
  return group.lines
}
