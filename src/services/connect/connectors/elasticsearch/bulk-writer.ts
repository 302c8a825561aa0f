/** Sends actions in order, and retries those that the server was too busy for. */
import { backoffMs } from '../../../../common/backoff.ts'
import { pause } from '../../../../runtime/waiting.ts'
import type { PluginContext } from '../../api/connector.ts'
import { isRetriable, RetriableError } from '../../api/index.ts'
import type { Action } from './actions.ts'
import type { ElasticsearchConfig } from './config.ts'
import {
  describeError,
  type ItemResult,
  isTransientStatus,
  type SearchClient,
  type ServerError,
} from './search-client.ts'

export interface Refusal {
  readonly action: Action
  readonly status: number
  readonly error: ServerError
}

const BACKOFF_MS_MAX = 10_000
const TOO_LARGE: ItemResult = {
  status: 413,
  error: { type: 'content_too_large', reason: 'the document exceeds http.max_content_length' },
}

function* requestsOf(actions: readonly Action[], config: ElasticsearchConfig): Generator<Action[]> {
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

/** Appends the final refusals, and returns the actions to send again. */
function triage(actions: readonly Action[], results: readonly ItemResult[], refusals: Refusal[]) {
  const unfinished = new Set<string>()
  let reason = ''
  const again = actions.filter((action, index) => {
    const { status, error } = results[index] as ItemResult
    const document = `${action.index}/${action.id}`
    // Later writes of the document are repeated too, or the retried one would end up last.
    if (unfinished.has(document)) return true
    if (error === undefined) return false
    const isContended = status === 409 && action.versionedBy === null
    if (!isTransientStatus(status) && !isContended && error.type !== 'cluster_block_exception') {
      refusals.push({ action, status, error })
      return false
    }
    unfinished.add(document)
    reason = `Index ${action.index} is not accepting documents: ${describeError(error)}`
    return true
  })
  return { again, reason }
}

export async function writeActions(
  client: SearchClient,
  actions: readonly Action[],
  config: ElasticsearchConfig,
  { clock, signal }: PluginContext,
): Promise<Refusal[]> {
  const backoff = { initialMs: config['retry.backoff.ms'], maxMs: BACKOFF_MS_MAX }
  const refusals: Refusal[] = []
  for (let pending of requestsOf(actions, config)) {
    for (let attempt = 0; pending.length > 0; attempt++) {
      try {
        const { again, reason } = triage(pending, await send(client, pending), refusals)
        pending = again
        if (again.length > 0) throw new RetriableError(reason)
      } catch (error) {
        if (!isRetriable(error) || attempt >= config['max.retries'] || signal.aborted) throw error
        await pause(clock, backoffMs(backoff, attempt), signal)
      }
    }
  }
  return refusals
}
