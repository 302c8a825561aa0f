/**
 * Routes a command to the active controller, on this node or over the quorum's connections.
 *
 * As in Kafka, a command that fails because the controller resigned or its log failed is retried on the next
 * controller. A command whose connection broke in flight is not retried, because its outcome is unknown.
 *
 * The caller gets REQUEST_TIMED_OUT instead of NOT_CONTROLLER if no controller responds in time,
 * UNSUPPORTED_VERSION if the controller's version of Sluice cannot take the request, and UNKNOWN_SERVER_ERROR if
 * the command throws.
 */

import { messageOf } from '../../common/errors.ts'
import type { VoterFeatures } from '../../coordination/metadata/decide/update-features.ts'
import { compile, encodeToBuffer } from '../../protocol/codec/compile.ts'
import { errorCode } from '../../protocol/errors.ts'
import { envelope } from '../../protocol/messages/envelope.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import { type Api, hasVersion } from '../../protocol/schema/message.ts'
import { EncodeError } from '../../protocol/wire-error.ts'
import type { Log } from '../../runtime/log.ts'
import { MetadataUnavailable, NotController } from '../quorum/errors.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import { type ApiRange, highestCommonVersion } from '../quorum/transport/peer-versions.ts'
import type { ControllerCommand, ControllerContext } from './commands/command.ts'
import { type Requester, unwrap, wrap } from './commands/envelope.ts'

/** The API key and version that precede the body. */
const HEADER_BYTES = 4

type NodeControllerContext = Omit<ControllerContext, 'receivedBy' | 'requester'>

class UnsupportedByController extends Error {}

/** The highest version up to `wanted` that both this node and the controller support. */
function negotiateVersion<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  wanted: number,
  apis: readonly ApiRange[],
): number {
  const supported = apis.find(({ key }) => key === api.key)
  const version =
    supported === undefined ? null : highestCommonVersion({ min: api.versions.min, max: wanted }, supported)
  if (version === null)
    throw new UnsupportedByController(
      `the active controller does not support ${api.name} at version ${wanted}`,
    )
  return version
}

function withHeader(apiKey: number, version: number, body: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  header.writeInt16BE(apiKey)
  header.writeInt16BE(version, 2)
  return Buffer.concat([header, body])
}

function apiKeyOf(payload: Buffer): number {
  return payload.length < HEADER_BYTES ? -1 : payload.readInt16BE(0)
}

/** What a node lists in the quorum's handshake. */
export function controllerApis(commands: readonly ControllerCommand[]): ApiRange[] {
  return [...commands.map(({ api }) => api), envelope].map(({ key, versions }) => ({ key, ...versions }))
}

function encodeCommand<Q extends Fields, R extends Fields>(
  api: Api<Q, R>,
  version: number,
  request: StructValue<Q>,
): Buffer {
  try {
    return withHeader(api.key, version, encodeToBuffer(api.request, version, request as StructInput<Q>))
  } catch (error) {
    if (!(error instanceof EncodeError) || version === api.versions.max) throw error
    // Dropping a field that is set would change the meaning of the request.
    throw new UnsupportedByController(
      `the active controller supports ${api.name} only up to version ${version}: ${error.message}`,
    )
  }
}

function otherVoters({ status, peerVersions }: ClusterQuorum, nodeId: number): VoterFeatures[] {
  return [...status.voters, ...status.returningVoters]
    .filter(({ id }) => id !== nodeId)
    .map(({ id }) => ({ id, features: peerVersions.get(id)?.features ?? null }))
}

export class Controller {
  readonly #quorum: ClusterQuorum
  readonly #context: NodeControllerContext
  readonly #commands = new Map<number, ControllerCommand>()
  readonly #log: Log

  constructor(context: NodeControllerContext, commands: readonly ControllerCommand[], log: Log) {
    this.#quorum = context.quorum
    const { quorum, node } = context
    this.#context = { ...context, node: { ...node, otherVoters: () => otherVoters(quorum, node.nodeId) } }
    this.#log = log
    for (const command of commands) this.#commands.set(command.api.key, command)
    this.#quorum.serveCommands((payload, fromNodeId) => this.#serve(payload, fromNodeId))
  }

  /** A forwarded request is encoded in `apiVersion`, or in the controller's highest version if that is lower. Never rejects. */
  async call<Q extends Fields, R extends Fields>(
    command: ControllerCommand<Q, R>,
    apiVersion: number,
    request: StructValue<Q>,
    requester: Requester | null = null,
  ): Promise<StructInput<R>> {
    try {
      if (this.#quorum.isActive) {
        const { nodeId } = this.#context.node
        const local = await command
          .execute(request, this.#contextFor(nodeId, requester), apiVersion)
          .catch((error: unknown) => {
            if (this.#isLeadershipLost(error)) return null
            throw error
          })
        if (local !== null) return local
      }
      return await this.#forward(command, apiVersion, request, requester)
    } catch (error) {
      return this.#errorResponse(command, request, error)
    }
  }

  /** The command may still be committed. The next controller's image shows whether it was. */
  #isLeadershipLost(error: unknown): boolean {
    return error instanceof NotController || this.#quorum.failure !== null
  }

  #contextFor(receivedBy: number, requester: Requester | null): ControllerContext {
    return { ...this.#context, receivedBy, requester }
  }

  async #forward<Q extends Fields, R extends Fields>(
    command: ControllerCommand<Q, R>,
    apiVersion: number,
    request: StructValue<Q>,
    requester: Requester | null,
  ): Promise<StructInput<R>> {
    const { api } = command
    let sentVersion = apiVersion
    const bytes = await this.#quorum.callController((apis) => {
      sentVersion = negotiateVersion(api, apiVersion, apis)
      const encoded = encodeCommand(api, sentVersion, request)
      const isWrapped = requester !== null && apis.some(({ key }) => key === envelope.key)
      return isWrapped ? withHeader(envelope.key, 0, wrap(encoded, requester)) : encoded
    }, command.timeoutMs(request))
    const response = compile(api.response, sentVersion).decode(bytes)
    if (!response.ok)
      throw new Error(`cannot decode the controller's ${api.name} response: ${response.error.message}`)
    return response.value as StructInput<R>
  }

  async #serve(received: Buffer, fromNodeId: number): Promise<Buffer> {
    const { command: payload, requester } =
      apiKeyOf(received) === envelope.key
        ? unwrap(received.subarray(HEADER_BYTES))
        : { command: received, requester: null }
    const apiKey = apiKeyOf(payload)
    const command = this.#commands.get(apiKey)
    const apiVersion = command === undefined ? -1 : payload.readInt16BE(2)
    if (command === undefined || !hasVersion(command.api.request, apiVersion))
      throw new Error(`the controller does not support API key ${apiKey} at version ${apiVersion}`)
    const request = compile(command.api.request, apiVersion).decode(payload, HEADER_BYTES)
    if (!request.ok)
      throw new Error(`cannot decode a forwarded ${command.api.name} request: ${request.error.message}`)
    let response: StructInput<Fields>
    try {
      response = await command.execute(request.value, this.#contextFor(fromNodeId, requester), apiVersion)
    } catch (error) {
      // The sender retries on the next controller.
      if (this.#isLeadershipLost(error))
        throw new NotController(-1, 'this node is no longer the active controller')
      response = this.#errorResponse(command, request.value, error)
    }
    return encodeToBuffer(command.api.response, apiVersion, response)
  }

  #errorResponse<Q extends Fields, R extends Fields>(
    { api, errorResponse }: ControllerCommand<Q, R>,
    request: StructValue<Q>,
    error: unknown,
  ): StructInput<R> {
    if (error instanceof MetadataUnavailable) return errorResponse(request, error.errorCode, error.message)
    if (error instanceof UnsupportedByController)
      return errorResponse(request, errorCode.UNSUPPORTED_VERSION, error.message)
    if (error instanceof NotController)
      return errorResponse(request, errorCode.REQUEST_TIMED_OUT, 'no controller responded in time')
    const reason = messageOf(error)
    this.#log.error(`The controller failed to execute ${api.name}`, { command: api.name, reason })
    return errorResponse(
      request,
      errorCode.UNKNOWN_SERVER_ERROR,
      'the controller failed to execute the request; see its log',
    )
  }
}
