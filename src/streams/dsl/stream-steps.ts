/** The stateless steps of a stream, as functions of a key and a value. */
import type { Serializer, Topic } from '../../client/index.ts'
import type { StreamPlan } from '../operators/plan.ts'
import { branch, rekeyed, transform } from '../operators/stateless.ts'
import { checkedTopic, sink } from '../operators/topics.ts'
import { derive } from '../record.ts'
import type { Partitioner } from '../topology/graph.ts'

type Step = (key: unknown, value: unknown) => unknown
type Pair = readonly [unknown, unknown]

export const steps = {
  filter: (stream: StreamPlan, keeps: Step) =>
    transform(stream, 'filter', (record, emit) => {
      if (keeps(record.key, record.value)) emit(record)
    }),
  peek: (stream: StreamPlan, action: Step) =>
    transform(stream, 'peek', (record, emit) => {
      action(record.key, record.value)
      emit(record)
    }),
  mapValues: (stream: StreamPlan, mapper: Step) =>
    transform(stream, 'map-values', (record, emit) =>
      emit(derive(record, record.key, mapper(record.value, record.key))),
    ),
  flatMapValues: (stream: StreamPlan, mapper: Step) =>
    transform(stream, 'flat-map-values', (record, emit) => {
      for (const value of mapper(record.value, record.key) as Iterable<unknown>)
        emit(derive(record, record.key, value))
    }),
  map: (stream: StreamPlan, mapper: Step) =>
    rekeyed(
      transform(stream, 'map', (record, emit) => {
        const [key, value] = mapper(record.key, record.value) as Pair
        emit(derive(record, key, value))
      }),
    ),
  flatMap: (stream: StreamPlan, mapper: Step) =>
    rekeyed(
      transform(stream, 'flat-map', (record, emit) => {
        for (const [key, value] of mapper(record.key, record.value) as Iterable<Pair>)
          emit(derive(record, key, value))
      }),
    ),
  selectKey: (stream: StreamPlan, selector: Step) =>
    rekeyed(
      transform(stream, 'select-key', (record, emit) =>
        emit(derive(record, selector(record.key, record.value), record.value)),
      ),
    ),
  split: (stream: StreamPlan, predicates: readonly Step[]) =>
    branch(
      stream,
      predicates.map((matches) => (record) => matches(record.key, record.value)),
    ),
}

/** Chooses the topic of each record. The topics must exist, unless the cluster creates them. */
export interface TopicChooser<Key, Value> {
  readonly topic: (key: Key, value: Value) => string
  readonly key: Serializer<NonNullable<Key>>
  readonly value: Serializer<NonNullable<Value>>
}

export function writeTo(
  stream: StreamPlan,
  target: Topic<unknown, unknown> | TopicChooser<unknown, unknown>,
  partitioner?: Partitioner,
): void {
  const formats = { key: target.key as Serializer<unknown>, value: target.value as Serializer<unknown> }
  if ('topic' in target) sink(stream, { ...formats, topic: ({ key, value }) => target.topic(key, value) })
  else sink(stream, { ...formats, topic: checkedTopic(target).name, partitioner })
}
