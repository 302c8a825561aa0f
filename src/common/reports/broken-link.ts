/** A port that one node cannot connect to. Health and the console share the text. */

export interface BrokenLinkReport {
  readonly fromNodeId: number
  readonly toNodeId: number
  /** `quorum` or `Kafka`. */
  readonly port: string
  readonly address: string
  readonly reason: string
}

export function brokenLinkText({ fromNodeId, toNodeId, port, address, reason }: BrokenLinkReport): string {
  return `Node ${fromNodeId} cannot connect to the ${port} port of node ${toNodeId} at ${address}: ${reason}`
}
