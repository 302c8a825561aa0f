/** Sends actions in order, and retries those that the server was too busy for. */
import { backoffMs } from '../../../../common/backoff.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import type { PluginContext } from '../../api/connector.ts'
import { isRetriable, RetriableError } from '../../api/index.ts'
import { type Action, documentOf } from './actions.ts'
import type { ElasticsearchConfig } from './config.ts'
import { type Conflict, outcomeOf } from './refusals.ts'
import type { ItemResult, SearchClient } from './search-client.ts'

/** Of the actions that were not executed. */
type Outcomes = Map<Action, Error | Conflict>

const BACKOFF_MS_MAX = 10_000
const TOO_LARGE: ItemResult = {
  status: 413,
  error: { type: 'content_too_large', reason: 'the document exceeds http.max_content_length' },
}

export function* requestsOf(actions: readonly Action[], config: ElasticsearchConfig): Generator<Action[]> {
  const bytesMax = config['bulk.size.bytes'] < 0 ? Infinity : config['bulk.size.bytes']
  let start = 0
  let bytes = 0
  for (const [index, { text }] of actions.entries()) {
    bytes += text.length
    if (index + 1 - start < config['batch.size'] && bytes < bytesMax && index + 1 < actions.length) continue
    yield actions.slice(start, index + 1)
    start = index + 1
    bytes = 0
  }
}

async function send(client: SearchClient, actions: readonly Action[]): Promise<ItemResult[]> {
  const results = await client.bulk(actions.map(({ text }) => text))
  if (results !== null) return results
  if (actions.length === 1) return [TOO_LARGE]
  const half = actions.length >> 1
  return [...(await send(client, actions.slice(0, half))), ...(await send(client, actions.slice(half)))]
}

/** Records the outcomes, and returns the actions to send again. */
function triage(actions: readonly Action[], results: readonly ItemResult[], outcomes: Outcomes): Action[] {
  const unfinished = new Map<string, Error>()
  return actions.filter((action, index) => {
    // Later writes of the document are repeated too, or the retried one would end up last.
    const earlier = unfinished.size > 0 ? unfinished.get(documentOf(action)) : undefined
    const outcome = earlier ?? outcomeOf(action, results[index] as ItemResult)
    if (outcome === null) outcomes.delete(action)
    else outcomes.set(action, outcome)

    if (!(outcome instanceof RetriableError)) return false
    unfinished.set(documentOf(action), outcome)
    return true
  })
}

/** Rejects if a whole request fails. An action that is still refused after the retries has a RetriableError. */
export async function sendWithRetries(
  client: SearchClient,
  actions: readonly Action[],
  config: ElasticsearchConfig,
  { clock, signal }: PluginContext,
): Promise<Outcomes> {
  const backoff = { initialMs: config['retry.backoff.ms'], maxMs: BACKOFF_MS_MAX }
  const outcomes: Outcomes = new Map()
  let pending = actions

  for (let retries = 0; pending.length > 0; retries++) {
    if (retries > 0) await pause(clock, backoffMs(backoff, retries - 1), signal)
    const isLast = retries >= config['max.retries'] || signal.aborted
    try {
      pending = triage(pending, await send(client, pending), outcomes)
    } catch (error) {
      if (isLast || !isRetriable(error)) throw error
    }
    if (isLast) break
  }
  return outcomes
}
