/** Lets an array of structs that many messages share be encoded only once for each message version. */

/** The bytes of an array, by the generated function that wrote them. */
export type Encodings = Map<unknown, Buffer>

/**
 * Neither the array nor its elements may change afterwards. It must not be part of a tagged field, and must not
 * contain records or another reusable array.
 */
export function reusableArray<Element>(elements: Element[]): readonly Element[] {
  const encodings: Encodings = new Map()
  return Object.defineProperty(elements, 'encodings', { value: encodings })
}

/** Stands for an array of structs whose bytes, including its length, are `chunks`. It looks empty to other code. */
export function encodedArray(chunks: readonly Buffer[]): readonly never[] {
  return Object.defineProperty(reusableArray<never>([]), 'chunks', { value: chunks })
}
