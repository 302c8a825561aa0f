/** Which commands a rolling restart runs, and in which order. */
import { BROKER_ID_STEP } from '../../../common/hosts.ts'
import type { DescribeHealthResponse } from '../../../protocol/extensions/describe-health.ts'

export type NodeHealth = DescribeHealthResponse['nodes'][number]

export interface RestartStep {
  readonly id: number
  /** The nodes that the command restarts: `id`, and the further brokers of its `sluice start --brokers`. */
  readonly nodeIds: readonly number[]
  readonly command: string
}

/** `${id}` is a variable of the shell. */
const PLACEHOLDER = /(?<!\$)\{(id|host)\}/g

/**
 * Quoting cannot protect a value, because ssh passes it through a second shell. These characters mean nothing to any shell,
 * inside or outside quotes. A leading dash would make the value an option.
 */
export const PLAIN_HOST = /^[\w:][\w.:-]*$/

function fillIn(template: string, id: number, host: string | undefined): string {
  return template.replace(PLACEHOLDER, (_placeholder, name: string) => {
    if (name === 'id') return String(id)
    if (host === undefined) throw new Error(`node ${id} advertises no address for {host}; use {id}`)
    if (!PLAIN_HOST.test(host))
      throw new Error(
        `node ${id} advertises the host ${JSON.stringify(host)}, which a shell would not treat as plain text; use {id}`,
      )
    return host
  })
}

/** The node whose start also starts this one. */
function supervisorOf({ nodeId, hostId }: NodeHealth, nodes: readonly NodeHealth[]): number {
  const first = nodes.find((node) => node.nodeId === nodeId % BROKER_ID_STEP)
  return hostId !== null && first?.hostId === hostId ? first.nodeId : nodeId
}

/** Throws if any command is unfit, so that a mistake restarts no node. `hosts` has each node's advertised host. */
export function planRestart(
  nodes: readonly NodeHealth[],
  hosts: ReadonlyMap<number, string>,
  template: string,
  only: readonly number[] | undefined,
): RestartStep[] {
  const groups = Map.groupBy(nodes, (node) => supervisorOf(node, nodes))
  const unknown = only?.find((id) => !groups.has(id))
  if (unknown !== undefined)
    throw new Error(`--only has ${unknown}, but the nodes to restart are ${[...groups.keys()].join(', ')}`)

  const steps = [...groups]
    .filter(([id]) => only?.includes(id) ?? true)
    .map(([id, members]) => ({
      id,
      nodeIds: members.map(({ nodeId }) => nodeId),
      command: fillIn(template, id, hosts.get(id)),
    }))
  for (const [command, same] of Map.groupBy(steps, (step) => step.command))
    if (same.length > 1)
      throw new Error(
        `nodes ${same.map(({ id }) => id).join(', ')} would all run "${command}"; put {id} into --run`,
      )
  return steps
}

/**
 * A node that is down goes first, because the others may not be safe to stop without it. A gateway goes last, so that its clients move
 * only once. Among equals the active controller goes last, so that the quorum holds as few elections as possible.
 */
export function inRestartOrder(
  steps: readonly RestartStep[],
  { nodes, gatewayIds }: Pick<DescribeHealthResponse, 'nodes' | 'gatewayIds'>,
  controllerId: number,
): RestartStep[] {
  const isUp = ({ id }: RestartStep): boolean =>
    id === controllerId || nodes.some((node) => node.nodeId === id && node.isUp)
  const isGateway = ({ nodeIds }: RestartStep): boolean => nodeIds.some((id) => gatewayIds.includes(id))
  return steps.toSorted(
    (a, b) =>
      Number(isUp(a)) - Number(isUp(b)) ||
      Number(isGateway(a)) - Number(isGateway(b)) ||
      Number(a.id === controllerId) - Number(b.id === controllerId) ||
      a.id - b.id,
  )
}
