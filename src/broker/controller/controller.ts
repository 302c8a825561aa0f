/**
 * Routes a command to the active controller, on this node or over the quorum's connections.
 *
 * As in Kafka, a command that fails because the controller resigned or its log failed is retried on the next
 * controller. A command whose connection broke in flight is not retried, because its outcome is unknown.
 *
 * The caller gets REQUEST_TIMED_OUT instead of NOT_CONTROLLER if no controller responds in time, and
 * UNKNOWN_SERVER_ERROR if the command throws.
 */
import { compile, encodeToBuffer } from '../../protocol/codec/compile.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import { hasVersion } from '../../protocol/schema/message.ts'
import type { Log } from '../../runtime/log.ts'
import { MetadataUnavailable, NotController } from '../quorum/errors.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import type { ControllerCommand, ControllerContext } from './command.ts'

/** The API key and version that precede the body. */
const HEADER_BYTES = 4

export class Controller {
  readonly #quorum: ClusterQuorum
  readonly #context: Omit<ControllerContext, 'receivedBy'>
  readonly #commands = new Map<number, ControllerCommand>()
  readonly #log: Log

  constructor(
    context: Omit<ControllerContext, 'receivedBy'>,
    commands: readonly ControllerCommand[],
    log: Log,
  ) {
    this.#quorum = context.quorum
    this.#context = context
    this.#log = log
    for (const command of commands) this.#commands.set(command.api.key, command)
    this.#quorum.serveCommands((payload, fromNodeId) => this.#serve(payload, fromNodeId))
  }

  /** A forwarded request is encoded in `apiVersion`. Never rejects. */
  async call<Q extends Fields, R extends Fields>(
    command: ControllerCommand<Q, R>,
    apiVersion: number,
    request: StructValue<Q>,
  ): Promise<StructInput<R>> {
    try {
      if (this.#quorum.isActive) {
        const { nodeId } = this.#context.node
        const local = await command
          .execute(request, this.#contextFor(nodeId), apiVersion)
          .catch((error: unknown) => {
            if (this.#isLeadershipLost(error)) return null
            throw error
          })
        if (local !== null) return local
      }
      return await this.#forward(command, apiVersion, request)
    } catch (error) {
      return this.#errorResponse(command, request, error)
    }
  }

  /** The command may still be committed. The next controller's image shows whether it was. */
  #isLeadershipLost(error: unknown): boolean {
    return error instanceof NotController || this.#quorum.failure !== null
  }

  #contextFor(receivedBy: number): ControllerContext {
    return { ...this.#context, receivedBy: receivedBy }
  }

  async #forward<Q extends Fields, R extends Fields>(
    command: ControllerCommand<Q, R>,
    apiVersion: number,
    request: StructValue<Q>,
  ): Promise<StructInput<R>> {
    const { api } = command
    const header = Buffer.alloc(HEADER_BYTES)
    header.writeInt16BE(api.key)
    header.writeInt16BE(apiVersion, 2)
    const payload = Buffer.concat([
      header,
      encodeToBuffer(api.request, apiVersion, request as StructInput<Q>),
    ])
    const deadlineMs = command.timeoutMs(request)
    const bytes = await this.#quorum.callController(payload, deadlineMs)
    const response = compile(api.response, apiVersion).decode(bytes)
    if (!response.ok)
      throw new Error(`cannot decode the controller's ${api.name} response: ${response.error.message}`)
    return response.value as StructInput<R>
  }

  async #serve(payload: Buffer, fromNodeId: number): Promise<Buffer> {
    const apiKey = payload.length < HEADER_BYTES ? -1 : payload.readInt16BE(0)
    const command = this.#commands.get(apiKey)
    const apiVersion = command === undefined ? -1 : payload.readInt16BE(2)
    if (command === undefined || !hasVersion(command.api.request, apiVersion))
      throw new Error(`the controller does not support API key ${apiKey} at version ${apiVersion}`)
    const request = compile(command.api.request, apiVersion).decode(payload, HEADER_BYTES)
    if (!request.ok)
      throw new Error(`cannot decode a forwarded ${command.api.name} request: ${request.error.message}`)
    let response: StructInput<Fields>
    try {
      response = await command.execute(request.value, this.#contextFor(fromNodeId), apiVersion)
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
    if (error instanceof NotController)
      return errorResponse(request, errorCode.REQUEST_TIMED_OUT, 'no controller responded in time')
    const reason = error instanceof Error ? error.message : String(error)
    this.#log.error(`The controller failed to execute ${api.name}`, { command: api.name, reason })
    return errorResponse(
      request,
      errorCode.UNKNOWN_SERVER_ERROR,
      'the controller failed to execute the request; see its log',
    )
  }
}
