/** A stage is a sub-topology, as far as it matters to event time. Topics link the stages of one application, and those of several. */
import type { TopicPartition } from '../../client/index.ts'
import { heldInputAmong } from '../state/held-input.ts'
import { isInternal, type Sink, type TopicName, topicOf } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import { holdsResults, timePathsOf } from '../topology/time-paths.ts'
import type { Topology } from '../topology/topology.ts'
import { needsWatermark, topicsReadBy } from '../topology/upstream.ts'

/** An application whose output another one reads. */
export interface Writer {
  readonly applicationId: string
  /** For messages. */
  readonly name: string
}

/** Returns null for a topic that no application writes or has written. The result may change. */
export type WritersOf = (topic: string) => readonly Writer[] | null

export interface InputShape {
  readonly topic: string
  readonly isInternal: boolean
  readonly isLookup: boolean
  /** The ids that its source names. */
  readonly writtenBy?: readonly string[] | undefined
  /** Its event time is its writers', and not one that it extracts from the records. */
  readonly keepsTime: boolean
  /** Its time reaches the results that the stage holds. */
  readonly releasesResults: boolean
  /** The outputs that its time reaches, and how far their records may be behind it. */
  readonly reaches: readonly { readonly topic: string; readonly delayMs: number }[]
}

/** Stored in the application's manifest, for the readers of its outputs. */
export interface StageShape {
  readonly inputs: readonly InputShape[]
  readonly outputs: readonly string[]
  /** The outputs that get a new key, other than repartition topics. Absent if there are none. */
  readonly rekeyed?: readonly string[]
  readonly holdsResults: boolean
  /** The tasks of any other stage close windows by their stream time. */
  readonly hasWatermark: boolean
  /** Its tasks take on the latest time that reaches them from upstream. Otherwise one without later records would hold its results for good. */
  readonly sharesTime: boolean
}

export interface StageInput extends InputShape {
  readonly partitions: readonly TopicPartition[]
  /** Null if only other producers write it. Then each partition is taken to be in the order of time. */
  readonly writers: readonly Stage[] | null
}

export interface Stage extends Omit<StageShape, 'inputs'> {
  readonly application: Writer
  readonly inputs: readonly StageInput[]
}

interface ShapeConfig {
  readonly applicationId: string
  readonly idleTimeoutMs?: number | undefined
  readonly writersOf?: WritersOf | undefined
}

/** Whether tasks write the topic, and so mix the times of several partitions. */
export function hasWriters({ graph }: Topology, { writersOf }: ShapeConfig, topic: TopicName): boolean {
  return isInternal(topic) || graph.sources.get(topic)?.writtenBy !== undefined || Boolean(writersOf?.(topic))
}

/** One for each sub-topology. */
export function shapesOf(
  topology: Topology,
  config: ShapeConfig,
  taskCountOf: (subTopology: SubTopology) => number,
): StageShape[] {
  const { graph, subTopologies: all } = topology
  const realName = (name: TopicName): string => topicOf(config.applicationId, name)
  const isWritten = (name: TopicName): boolean => hasWriters(topology, config, name)

  return all.map((own) => {
    const holdsInput = heldInputAmong(own.stores) !== undefined
    const inputs = own.sources.map(({ name, node, timestamp, writtenBy }): InputShape => {
      const isLookup = graph.lookups.has(name)
      const paths = isLookup ? { nodes: [], topics: [] } : timePathsOf(own.nodes, node)
      return {
        topic: realName(name),
        isInternal: isInternal(name),
        isLookup,
        writtenBy: writtenBy === undefined ? undefined : [writtenBy].flat(),
        keepsTime: timestamp === undefined,
        releasesResults: paths.nodes.length > 0 || (holdsInput && !isLookup && !holdsResults(own)),
        reaches: paths.topics.map(({ topic, delayMs }) => ({ topic: realName(topic), delayMs })),
      }
    })
    const sinks = own.nodes.flatMap((node) => node.sinks)
    const namesOf = (some: readonly Sink[]): string[] =>
      some.flatMap(({ topic }) => (typeof topic === 'string' ? realName(topic) : []))
    const rekeyed = namesOf(sinks.filter(({ hasNewKey }) => hasNewKey))
    // No watermark covers a stream without writers, so another task's time could make its records late.
    const isCovered = topicsReadBy(own).every((name) => isWritten(name) || graph.lookups.has(name))
    return {
      inputs,
      outputs: namesOf(sinks),
      ...(rekeyed.length > 0 && { rekeyed }),
      holdsResults: holdsResults(own) || holdsInput,
      hasWatermark: needsWatermark(all, own, taskCountOf, isWritten),
      // With `idleTimeoutMs`, the clock closes an idle task's windows, and must not close those of a busy one.
      sharesTime: holdsResults(own) && isCovered && config.idleTimeoutMs === undefined,
    }
  })
}

export interface Application extends Writer {
  readonly shapes: readonly StageShape[]
}

/** The other applications that write an input. Null if there have never been any. */
export function writersNamedBy(
  input: InputShape,
  writersOf: WritersOf | undefined,
): readonly Writer[] | null {
  const named = input.writtenBy?.map((id) => ({ applicationId: id, name: `application ${id}` }))
  return input.isInternal ? null : (named ?? writersOf?.(input.topic) ?? null)
}

/** Returns the stages of each application, by its id. `applications` has every writer of their inputs. */
export function linkStages(
  applications: readonly Application[],
  writersOf: WritersOf | undefined,
  partitionCountOf: (topic: string) => number,
): ReadonlyMap<string, readonly Stage[]> {
  const stages = new Map(
    applications.map(({ applicationId, name, shapes }) => [
      applicationId,
      shapes.map((shape) => ({ ...shape, application: { applicationId, name }, inputs: [] as StageInput[] })),
    ]),
  )
  const stagesWriting = (applicationId: string, topic: string): readonly Stage[] => {
    const all = stages.get(applicationId) ?? []
    const known = all.filter(({ outputs }) => outputs.includes(topic))
    // A function may choose the topic.
    return known.length > 0 ? known : all
  }

  for (const { applicationId, shapes } of applications)
    for (const [index, { inputs }] of shapes.entries())
      for (const input of inputs) {
        const { topic } = input
        const writers = input.isInternal ? [{ applicationId }] : writersNamedBy(input, writersOf)
        stages.get(applicationId)?.[index]?.inputs.push({
          ...input,
          partitions: Array.from({ length: partitionCountOf(topic) }, (_, partition) => ({
            topic,
            partition,
          })),
          writers: writers?.flatMap((writer) => stagesWriting(writer.applicationId, topic)) ?? null,
        })
      }
  return stages
}

/** The writers of the inputs, their writers, and so on. The search leaves out the stages that `isExcluded`, and what is behind them. */
export function stagesBehind(inputs: readonly StageInput[], isExcluded?: (stage: Stage) => boolean): Stage[] {
  const reached = new Set<Stage>()
  const visit = (some: readonly StageInput[]): void => {
    for (const stage of some.flatMap(({ writers }) => writers ?? []))
      if (!isExcluded?.(stage)) reached.add(stage)
  }
  visit(inputs)
  for (const stage of reached) visit(stage.inputs)
  return [...reached]
}

export interface TimeSource {
  /** The stage that reads the input. */
  readonly stage: Stage
  /** By how much its time is delayed on its way. */
  readonly delayMs: number
  /** The inputs of its writers whose time passes into it. */
  readonly previous: { readonly writer: Stage; readonly input: StageInput }[]
}

/** The inputs whose time is that of the stage, here or upstream. The nearest come first. */
export function timeSourcesOf(stage: Stage): Map<StageInput, TimeSource> {
  const streams = stage.inputs.filter(({ isLookup }) => !isLookup)
  const sources = new Map<StageInput, TimeSource>(
    streams.map((input) => [input, { stage, delayMs: 0, previous: [] }]),
  )
  for (const [input, { stage: reader, delayMs, previous }] of sources) {
    // A table that the stream only looks up may be far ahead of it.
    if (!input.keepsTime || (reader === stage && stage.holdsResults && !input.releasesResults)) continue
    for (const writer of input.writers ?? [])
      for (const next of writer.inputs) {
        const delays = next.reaches.filter(({ topic }) => topic === input.topic).map((path) => path.delayMs)
        if (delays.length === 0) continue
        previous.push({ writer, input: next })
        if (!sources.has(next))
          sources.set(next, { stage: writer, delayMs: delayMs + Math.max(...delays), previous: [] })
      }
  }
  return sources
}
