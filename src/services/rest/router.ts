/** Adds routes whose handlers receive the caller's Kafka client. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Admin } from '../../client/admin/admin.ts'
import type { PartitionDetails, TopicDetails } from '../../client/admin/topics.ts'
import type { Caller, Callers } from './callers.ts'
import { restError } from './errors.ts'
import { Fields } from './input.ts'

export interface Call {
  readonly request: FastifyRequest
  readonly reply: FastifyReply
  readonly caller: Caller
  readonly admin: Admin
  readonly path: Fields
  readonly query: Fields
  /** The proxy's URL as the client sees it. */
  readonly baseUrl: string
  body(): Fields
  /** Aborts when the client has gone, or the proxy stops. */
  signal(): AbortSignal
}

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
/** A handler that returns nothing responds with 204. `summary` is for the OpenAPI description. */
export type AddRoute = (
  route: `${Method} /${string}`,
  summary: string,
  handler: (call: Call) => unknown,
) => void

export interface RouterParts {
  readonly callers: Callers
  readonly stopping: AbortSignal
  /** Replaces the request's Host in links. */
  readonly advertisedUrl: string | undefined
}

function signalOf({ raw }: FastifyReply, stopping: AbortSignal): AbortSignal {
  const controller = new AbortController()
  const abort = (): void => {
    stopping.removeEventListener('abort', abort)
    controller.abort(restError('kafkaUnavailable', 'The request was ended.'))
  }
  stopping.addEventListener('abort', abort)
  raw.once('close', abort)
  if (raw.destroyed || stopping.aborted) abort()
  return controller.signal
}

export function router(
  app: FastifyInstance,
  { callers, stopping, advertisedUrl }: RouterParts,
  mediaType: string,
): AddRoute {
  return (route, summary, handle) => {
    const [method = '', url = ''] = route.split(' ')
    const handler = async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
      reply.type(request.headers.accept === 'application/json' ? 'application/json' : mediaType)
      const caller = await callers.acquire(request.headers.authorization).catch((error: unknown) => {
        reply.header('www-authenticate', 'Basic realm="sluice"')
        throw error
      })
      try {
        const result = await handle({
          request,
          reply,
          caller,
          admin: caller.client.admin,
          path: Fields.ofPath(request),
          query: Fields.ofQuery(request),
          baseUrl: advertisedUrl ?? `${request.protocol}://${request.host}`,
          body: () => new Fields(request.body),
          signal: () => signalOf(reply, stopping),
        })
        return result ?? (reply.sent ? reply : reply.code(204).send())
      } finally {
        callers.release(caller)
      }
    }
    app.route({ method, url, schema: { summary }, handler, exposeHeadRoute: false })
  }
}

/** The topic that the path names. */
export async function topicOf({ admin, path }: Call): Promise<TopicDetails> {
  return (await admin.describeTopics([path.requiredText('topic')]))[0] as TopicDetails
}

export function partitionIn({ name, partitions }: TopicDetails, index: number): PartitionDetails {
  const found = partitions.find(({ partition }) => partition === index)
  if (found === undefined)
    throw restError('partitionNotFound', `Partition ${index} of topic ${name} not found.`)
  return found
}

export async function partitionOf(call: Call): Promise<PartitionDetails & { readonly topic: string }> {
  const topic = await topicOf(call)
  return { ...partitionIn(topic, call.path.requiredInteger('partition')), topic: topic.name }
}
