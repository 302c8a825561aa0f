/** A task is one partition of a sub-topology. Its id is `SUBTOPOLOGY_PARTITION`, as in Kafka Streams. */
import type { SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'

export function taskIdOf({ id }: SubTopology, partition: number): string {
  return `${id}_${partition}`
}

export function parseTaskId(
  { subTopologies }: Topology,
  taskId: string,
): { subTopology: SubTopology; partition: number } {
  const [id, partition] = taskId.split('_').map(Number) as [number, number]
  return { subTopology: subTopologies[id] as SubTopology, partition }
}
