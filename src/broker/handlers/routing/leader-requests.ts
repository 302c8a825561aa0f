/**
 * Serves a request about partitions at a broker that its client takes for the leader of them all.
 *
 * The handler runs first. The partitions that it refuses with NOT_LEADER_OR_FOLLOWER then go to their leaders.
 */
import { assert } from '../../../common/assert.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { limits } from '../../../runtime/limits.ts'
import { type Call, replyAsync } from '../common/handler.ts'
import { type Body, requestNode, type Served } from './node-requests.ts'
import { destinationOf, type LeadersRoute, ROUTES } from './routes.ts'

type Handle<Request, Response> = (request: Request, call: Call<Response>) => void

/** A partition of a request or a response. */
interface Entry {
  readonly topic: string
  readonly index: number
  readonly item: Body
}

export function atLeaders<Request, Response>(
  api: Pick<Api, 'name'>,
  handle: Handle<Request, Response>,
): Handle<Request, Response> {
  const route = ROUTES[api.name]
  assert(route?.at === 'leaders', 'the routes say which requests go to the leaders')
  const served = { api, handle } as Served
  return (request, call) => {
    const isFromReplica = Number((request as Body).replicaId) >= 0
    if (isFromReplica || destinationOf(route, call) !== 'leaders') handle(request, call)
    else
      replyAsync(
        call,
        serveByLeaders(served, route, request as Body, call as Call<unknown>) as Promise<Response>,
      )
  }
}

function entriesOf({ topicKey, indexKey }: LeadersRoute, body: Body | null): Entry[] {
  return ((body?.topics ?? []) as Body[]).flatMap((topic) =>
    (topic.partitions as Body[]).map((item) => ({
      topic: topic[topicKey] as string,
      index: item[indexKey] as number,
      item,
    })),
  )
}

function withEntries({ topicKey }: LeadersRoute, body: Body, entries: readonly Entry[]): Body {
  const topics = [...Map.groupBy(entries, ({ topic }) => topic)].map(([name, ofTopic]) => ({
    [topicKey]: name,
    partitions: ofTopic.map(({ item }) => item),
  }))
  return { ...body, topics }
}

function keyOf({ topic, index }: Entry): string {
  return `${topic}-${index}`
}

async function serveByLeaders(
  served: Served,
  route: LeadersRoute,
  request: Body,
  call: Call<unknown>,
): Promise<Body> {
  const { quorum, config, router } = call.broker
  const first = await requestNode(served, request, call, config.nodeId, {})
  assert(first !== null, 'this broker always responds to itself')
  const results = new Map(entriesOf(route, first).map((entry) => [keyOf(entry), entry]))
  const refused = (): Entry[] =>
    entriesOf(route, request).filter(
      (entry) => results.get(keyOf(entry))?.item.errorCode === errorCode.NOT_LEADER_OR_FOLLOWER,
    )

  const attempt = async (count: number) => {
    const locate = ({ topic, index }: Entry): number => {
      const partition = topicByName(quorum.image, topic)?.partitions.get(index)
      return partition === undefined ? config.nodeId : router.locate(partition, count)
    }
    const responses = [...Map.groupBy(refused(), locate)].map(([nodeId, led]) => {
      const isCurrent = (): boolean => led.some((entry) => locate(entry) === nodeId)
      return requestNode(served, withEntries(route, request, led), call, nodeId, { isCurrent })
    })
    for (const response of await Promise.all(responses))
      for (const entry of entriesOf(route, response)) results.set(keyOf(entry), entry)
    return { result: null, isFinal: refused().length === 0 }
  }
  await router.repeat(call.connection, attempt, { waitMs: limits.forwardWaitMsShort })
  return withEntries(
    route,
    first,
    entriesOf(route, first).map((entry) => results.get(keyOf(entry)) ?? entry),
  )
}
