/**
 * Sends opaque commands to the active controller, and serves them on it. Retries after NOT_CONTROLLER.
 *
 * A command that was in flight when its connection failed is not resent. Its outcome is unknown, so the
 * caller decides.
 */
import { messageOf, stackOf } from '../../../common/errors.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import { type PeerAddress, PeerCallError } from '../../../runtime/peers.ts'
import { NotController } from '../errors.ts'
import type { CommandHandler, CommandPayload } from '../metadata-quorum.ts'
import type { QuorumWorld } from '../raft-quorum-options.ts'
import type { CommandReply, PeerContext } from './peer-frames.ts'
import type { NodeVersions } from './peer-versions.ts'

/** Back-off after NOT_CONTROLLER if no other controller is known. */
const CONTROLLER_RETRY_MS = 50
/** How long a command in flight waits for the old controller once a new one is known. */
const DEPOSED_CONTROLLER_MS = 500

export interface ControllerView {
  /** Null if unknown. */
  readonly leaderId: number | null
  readonly epoch: number
  /** This node is the active controller. */
  readonly isActive: boolean
  addressOf(nodeId: number): PeerAddress | null
  /** Null unless the node is connected. */
  versionsOf(nodeId: number): NodeVersions | null
  onCallFailed(nodeId: number): void
}

type Attempt = { readonly response: Buffer } | { readonly retry: true }

export class ControllerCalls {
  readonly #world: QuorumWorld
  readonly #context: PeerContext
  readonly #view: ControllerView
  #handler: CommandHandler | null = null
  #inFlight = 0
  #serving = 0
  #wakeUps = new Set<() => void>()
  #isClosed = false

  constructor(world: QuorumWorld, context: PeerContext, view: ControllerView) {
    this.#world = world
    this.#context = context
    this.#view = view
  }

  serve(handler: CommandHandler): void {
    this.#handler = handler
    this.onControllerChanged()
  }

  /** Wakes the calls that wait for a controller. */
  onControllerChanged(): void {
    for (const wake of [...this.#wakeUps]) wake()
  }

  close(): void {
    this.#isClosed = true
    this.onControllerChanged()
  }

  /** See `ClusterQuorum.callController`. */
  async call(payload: CommandPayload, deadlineMs: number): Promise<Buffer> {
    if (this.#inFlight >= limits.controllerCallsMax)
      throw this.#noController('too many commands are waiting for the controller')
    const { clock } = this.#world
    const untilMs = clock.monotonicMs() + deadlineMs
    this.#inFlight++
    try {
      while (!this.#isClosed) {
        const leftMs = untilMs - clock.monotonicMs()
        if (leftMs <= 0) break
        const attempt = await this.#attempt(payload, leftMs)
        if ('response' in attempt) return attempt.response
      }
    } finally {
      this.#inFlight--
    }
    throw this.#noController(`no controller responded within ${deadlineMs} ms`)
  }

  #noController(reason: string): NotController {
    return new NotController(this.#view.leaderId ?? -1, reason)
  }

  async #attempt(payload: CommandPayload, leftMs: number): Promise<Attempt> {
    const { leaderId, isActive } = this.#view
    const own = this.#context.hello.sender.id
    const payloadFor = ({ apis }: NodeVersions): Buffer =>
      typeof payload === 'function' ? payload(apis) : payload
    if (isActive && this.#handler !== null) {
      try {
        return { response: await this.#handler(payloadFor(this.#context.hello.versions), own) }
      } catch (error) {
        if (!(error instanceof NotController)) throw error
        return this.#wait(CONTROLLER_RETRY_MS, leftMs)
      }
    }
    const address = leaderId === null || leaderId === own ? null : this.#view.addressOf(leaderId)
    // There is no leader yet, or this node leads but is not active. `onControllerChanged` ends the wait.
    if (leaderId === null || address === null) return this.#wait(leftMs, leftMs)
    const versions = this.#view.versionsOf(leaderId)
    // The stream is reconnecting, and the leader may have restarted with another version.
    if (versions === null) return this.#wait(CONTROLLER_RETRY_MS, leftMs)
    const reply = await this.#send(leaderId, address, payloadFor(versions), leftMs)
    switch (reply?.type) {
      case 'response':
        return { response: reply.payload }
      case 'failed':
        throw new Error(`the controller failed: ${reply.reason}`)
      default:
        return this.#wait(CONTROLLER_RETRY_MS, leftMs)
    }
  }

  /** Resolves with null if the command cannot have reached the node. */
  async #send(
    leaderId: number,
    address: PeerAddress,
    payload: Buffer,
    leftMs: number,
  ): Promise<CommandReply | null> {
    const { clusterId, sender } = this.#context.hello
    const request = this.#context.codec.encodeCommandRequest({ sender: { clusterId, sender }, payload })
    try {
      const response = this.#world.peers.call(address, this.#context.tls, request, leftMs)
      const bytes = await this.#untilDeposed(response)
      return this.#context.codec.decodeCommandReply(bytes) ?? { type: 'failed', reason: 'malformed response' }
    } catch (error) {
      if (!(error instanceof PeerCallError)) throw error
      this.#view.onCallFailed(leaderId)
      if (error.mayHaveArrived) throw this.#noController(error.message)
      return null
    }
  }

  /**
   * Gives up on the response shortly after another leader is elected, because the old one may be paused. The
   * outcome is then unknown. The call still counts as in flight until it ends.
   */
  #untilDeposed(response: Promise<Buffer>): Promise<Buffer> {
    const { epoch } = this.#view
    let graceTimer: Timer | null = null
    let isAbandoned = false
    return new Promise((resolve, reject) => {
      const onControllerChanged = (): void => {
        const { leaderId, epoch: epochNow } = this.#view
        if (graceTimer !== null || leaderId === null || epochNow === epoch) return
        graceTimer = this.#world.clock.schedule(DEPOSED_CONTROLLER_MS, () => {
          isAbandoned = true
          this.#inFlight++
          reject(new PeerCallError('the controller has changed', true))
        })
      }
      const settle = (): void => {
        this.#wakeUps.delete(onControllerChanged)
        graceTimer?.cancel()
        if (isAbandoned) this.#inFlight--
      }
      this.#wakeUps.add(onControllerChanged)
      response.finally(settle).then(resolve, reject)
    })
  }

  /** Waits for a controller change, for at most `delayMs`. */
  #wait(delayMs: number, leftMs: number): Promise<Attempt> {
    if (this.#isClosed) return Promise.resolve({ retry: true })
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#wakeUps.delete(wake)
        timer.cancel()
        resolve({ retry: true })
      }
      const timer = this.#world.clock.schedule(Math.min(delayMs, leftMs), wake)
      this.#wakeUps.add(wake)
    })
  }

  /** Serves a command from another node. */
  async handleCall(bytes: Buffer): Promise<Buffer> {
    return this.#context.codec.encodeCommandReply(await this.#execute(bytes))
  }

  async #execute(bytes: Buffer): Promise<CommandReply> {
    const request = this.#context.codec.decodeCommandRequest(bytes)
    if (request === null) return { type: 'failed', reason: 'malformed command' }
    const { clusterId, sender } = request.sender
    if (clusterId !== this.#context.hello.clusterId)
      return { type: 'failed', reason: `the command is for cluster ${clusterId}` }
    if (!this.#view.isActive || this.#handler === null || this.#isClosed) return this.#notController()
    if (this.#serving >= limits.controllerCallsMax)
      return { type: 'failed', reason: 'too many concurrent commands' }
    this.#serving++
    try {
      return { type: 'response', payload: await this.#handler(request.payload, sender.id) }
    } catch (error) {
      if (error instanceof NotController) return this.#notController()
      this.#world.log.error(`Command from node ${sender.id} failed`, {
        from: sender.id,
        error: stackOf(error),
      })
      return { type: 'failed', reason: messageOf(error) }
    } finally {
      this.#serving--
    }
  }

  #notController(): CommandReply {
    const { leaderId, epoch } = this.#view
    return { type: 'not-controller', leaderId: leaderId ?? -1, epoch }
  }
}
