/**
 * Adapts a simulated node to `ControlledNode`.
 *
 * In the simulator, the promises of a dead process never settle. This wrapper rejects a pending `start` when
 * the node is killed.
 */
import type { SimulatedNode } from '../../simulation/simulated-node.ts'
import type { ControlledNode } from '../controlled-cluster.ts'

export class VirtualNode implements ControlledNode {
  readonly #node: SimulatedNode
  #killed: (error: Error) => void = () => {}

  constructor(node: SimulatedNode) {
    this.#node = node
  }

  get id(): number {
    return this.#node.id
  }

  get host(): string {
    return this.#node.host
  }

  get isRunning(): boolean {
    return this.#node.isRunning
  }

  async start(): Promise<void> {
    const { promise: killed, reject } = Promise.withResolvers<never>()
    this.#killed = reject
    await Promise.race([this.#node.start(), killed])
  }

  kill(): void {
    this.#node.kill()
    this.#killed(new Error(`node ${this.id} was killed during startup`))
  }
}
