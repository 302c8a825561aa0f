/** A value that code outside React can set, and that components can watch. */
import { useEffect, useSyncExternalStore } from 'react'

export function createStore<Value>(initial: Value) {
  let value = initial
  const listeners = new Set<() => void>()
  const get = (): Value => value
  const subscribe = (listener: () => void) => {
    listeners.add(listener)
    return () => listeners.delete(listener)
  }
  return {
    get,
    set(next: Value): void {
      value = next
      for (const listener of listeners) listener()
    },
    useValue: (): Value => useSyncExternalStore(subscribe, get),
  }
}

/** A list that has each item while a component that passes it is shown. */
export function createList<Item>() {
  const store = createStore<readonly { readonly item: Item }[]>([])
  const add = (item: Item): (() => void) => {
    const entry = { item }
    store.set([...store.get(), entry])
    return () => store.set(store.get().filter((one) => one !== entry))
  }
  return {
    useItems: (): Item[] => store.useValue().map(({ item }) => item),
    useItem(item: Item | null): void {
      // biome-ignore lint/correctness/useExhaustiveDependencies: `add` belongs to the list, and never changes.
      useEffect(() => (item === null ? undefined : add(item)), [item])
    },
  }
}
