/** A member's own connection to its group coordinator. A parked JoinGroup would block a shared one. */
import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster, Lane } from '../cluster.ts'

/** Converts a coordinator's error code, and invalidates the cached coordinator if it has moved. */
export function coordinatorError(
  cluster: Cluster,
  groupId: string,
  code: number,
  message?: string | null,
): ClientError {
  const error = brokerError(code, `group ${groupId}`, message)
  if (error.code === 'NOT_COORDINATOR' || error.code === 'COORDINATOR_NOT_AVAILABLE')
    cluster.forgetCoordinator(groupId)
  return error
}

export class CoordinatorLink {
  readonly #cluster: Cluster
  readonly #groupId: string
  #lane: Lane
  #nodeId: number | null = null
  #isClosed = false

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#lane = cluster.lane()
  }

  async request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    body: StructInput<Q>,
    options: { readonly versionMax?: number; readonly timeoutMs: number },
  ): Promise<StructValue<R>> {
    const lane = this.#lane
    const nodeId = await this.#cluster.coordinator(this.#groupId)
    this.#nodeId = nodeId
    try {
      return await (await lane.connection(nodeId)).request(api, body, options)
    } catch (error) {
      if (lane !== this.#lane)
        throw new ClientError('CONNECTION_LOST', `group ${this.#groupId}: ${api.name} was abandoned`, true)
      this.#cluster.forgetCoordinator(this.#groupId)
      throw error
    }
  }

  /** Abandons the pending requests if another broker has become the coordinator. A frozen one never responds. */
  async checkCoordinator(): Promise<void> {
    this.#cluster.forgetCoordinator(this.#groupId)
    const lane = this.#lane
    const nodeId = await this.#cluster.coordinator(this.#groupId)
    if (nodeId !== this.#nodeId && lane === this.#lane) this.reconnect()
  }

  /** Pending requests fail with a retriable error. */
  reconnect(): void {
    void this.#lane.close()
    if (!this.#isClosed) this.#lane = this.#cluster.lane()
  }

  close(): void {
    // Do not wait for a connection attempt to a dead broker. The lane closes it when it ends.
    void this.#lane.close()
    this.#isClosed = true
  }
}
