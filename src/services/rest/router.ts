/** The routes whose handlers receive the caller's Kafka client. */

import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Admin, PartitionDetails, TopicDetails } from '../../client/index.ts'
import { type Exchange, Routes } from '../common/http/api/routes.ts'
import * as s from '../common/http/api/schema.ts'
import { holdLease, setCaller } from '../common/http/caller.ts'
import type { Caller, Callers } from './callers.ts'
import { restError } from './errors.ts'

export interface Call extends Exchange {
  readonly caller: Caller
  readonly admin: Admin
  /** The proxy's URL as the client sees it. */
  readonly baseUrl: string
  /** Aborts when the client has gone, or the proxy stops. */
  signal(): AbortSignal
}

export interface RouterParts {
  readonly callers: Callers
  readonly stopping: AbortSignal
  /** Replaces the request's Host in links. */
  readonly advertisedUrl: string | undefined
}

/** For the spec of a route with `:partition` in its path. */
export const ofPartition = { params: { partition: s.natural } }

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

export function callerRoutes(
  app: FastifyInstance,
  { callers, stopping, advertisedUrl }: RouterParts,
  mediaType: string,
): Routes<Call> {
  const mediaTypes = [...new Set(['application/json', mediaType])]
  const mediaTypeFor = ({ headers }: FastifyRequest): string =>
    headers.accept === 'application/json' ? 'application/json' : mediaType
  const admitted = new WeakMap<FastifyRequest, Caller>()
  const routes = Routes.of(app, {
    consumes: mediaTypes,
    produces: mediaTypes,
    refuse: ({ message }) => restError('unprocessable', message),
    fastify: { exposeHeadRoute: false },
    async admit({ request, reply }) {
      const lease = await callers.acquire(request.headers.authorization).catch((error: unknown) => {
        reply.type(mediaTypeFor(request)).header('www-authenticate', 'Basic realm="sluice"')
        throw error
      })
      holdLease(reply, lease)
      const { login } = lease
      admitted.set(request, login)
      if (login.identity !== '') setCaller(request, login)
    },
  })

  return routes.requiring('kafka').around<Call>(({ request, reply }, next) => {
    const caller = admitted.get(request) as Caller
    const baseUrl = advertisedUrl ?? `${request.protocol}://${request.host}`
    const signal = (): AbortSignal => signalOf(reply, stopping)
    reply.type(mediaTypeFor(request))
    return next({ request, reply, caller, admin: caller.client.admin, baseUrl, signal })
  })
}

type TopicCall<Params = unknown> = Pick<Call, 'admin'> & {
  readonly params: { readonly topic: string } & Params
}

/** The topic that the path names. */
export async function fetchTopic({ admin, params }: TopicCall): Promise<TopicDetails> {
  return (await admin.describeTopics([params.topic]))[0] as TopicDetails
}

export function partitionIn({ name, partitions }: TopicDetails, index: number): PartitionDetails {
  const found = partitions.find(({ partition }) => partition === index)
  if (found === undefined)
    throw restError('partitionNotFound', `Partition ${index} of topic ${name} not found.`)
  return found
}

export async function fetchPartition(
  call: TopicCall<{ readonly partition: number }>,
): Promise<PartitionDetails & { readonly topic: string }> {
  const topic = await fetchTopic(call)
  return { ...partitionIn(topic, call.params.partition), topic: topic.name }
}
