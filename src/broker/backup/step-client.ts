/** Sends the backup leader's requests to brokers, one at a time to each. */
import { messageOf } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { backupStep, type StepRequest } from '../../protocol/extensions/backup.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import { BackupError, codeOf } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { BrokerConnection } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'
import type { StepResult, StepServer } from './step-server.ts'

const FENCING_CHECK_MS = 500
/** Also for a request that may take much longer, because nothing else would end the wait for a broker without power. */
const CONNECT_TIMEOUT_MS_MAX = 5_000
const DEFAULTS = {
  cutId: '',
  phase: 0,
  backupId: '',
  catalogKey: '',
  spreadMs: 0,
  uploads: [],
  topicId: '',
  offline: [],
}

export type Step = Pick<StepRequest, 'action'> & Partial<StepRequest>

export class StepClient {
  readonly #services: StoreServices
  readonly #local: StepServer
  readonly #timeoutMs: number
  readonly #connections = new Map<number, { readonly epoch: bigint; readonly connection: BrokerConnection }>()

  constructor(services: StoreServices, local: StepServer, timeoutMs: number) {
    this.#services = services
    this.#local = local
    this.#timeoutMs = timeoutMs
  }

  /** Waits for all brokers, passes each result to `take`, and then rejects with the first failure. */
  async sendEach(
    steps: Iterable<readonly [brokerId: number, Step]>,
    take: (result: StepResult, brokerId: number) => void = () => {},
  ): Promise<void> {
    const outcomes = await Promise.allSettled(
      Array.from(steps, async ([brokerId, step]) => take(await this.#send(brokerId, step), brokerId)),
    )
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  close(): void {
    for (const brokerId of this.#connections.keys()) this.#disconnect(brokerId)
  }

  async #send(brokerId: number, step: Step): Promise<StepResult> {
    const request = { ...DEFAULTS, ...step }
    try {
      if (brokerId === this.#services.config.nodeId) return await this.#local.execute(request)
      return await this.#sendRemotely(brokerId, request)
    } catch (error) {
      throw new BackupError(codeOf(error), `Broker ${brokerId}: ${messageOf(error)}`)
    }
  }

  async #sendRemotely(brokerId: number, request: StepRequest): Promise<StepResult> {
    const { quorum, world } = this.#services
    const epoch = quorum.image.brokers.get(brokerId)?.epoch ?? -1n
    const known = this.#connections.get(brokerId)
    if (known?.epoch !== epoch || known.connection.isClosed) this.#disconnect(brokerId)
    const connectMs = Math.min(this.#timeoutMs, CONNECT_TIMEOUT_MS_MAX)
    const connection =
      this.#connections.get(brokerId)?.connection ??
      (await connectTo(this.#services, brokerId, 'backup', connectMs))
    this.#connections.set(brokerId, { epoch, connection })

    // A broker that has lost power would otherwise take the whole timeout.
    const watch = repeat(world.clock, FENCING_CHECK_MS, () => {
      const broker = quorum.image.brokers.get(brokerId)
      if (broker?.epoch !== epoch || broker.fenced) connection.close()
    })
    const response = await connection
      .request(backupStep, request, (received) => received, this.#timeoutMs - connectMs)
      .catch((error: unknown) => {
        this.#disconnect(brokerId)
        throw error
      })
      .finally(() => watch.cancel())

    if (response.errorCode !== errorCode.NONE)
      throw new BackupError(response.errorCode, response.errorMessage ?? '')
    return response
  }

  #disconnect(brokerId: number): void {
    this.#connections.get(brokerId)?.connection.close()
    this.#connections.delete(brokerId)
  }
}
