/** The sample schemas of `quickstart`. They share their ids, so their topics can be joined. */

const annotated = (type: string, annotations: object): object => ({ type, 'arg.properties': annotations })
const oneOf = (...options: string[]): object => annotated('string', { options })
const between = (min: number, max: number): object => annotated('int', { range: { min, max } })
const counted = (prefix: string, start: number, restart?: number): object =>
  annotated('string', { prefix, iteration: { start, restart } })
const money = (min: number, max: number): object => ({
  ...annotated('bytes', { range: { min, max } }),
  logicalType: 'decimal',
  precision: 9,
  scale: 2,
})

const NOW = { type: 'long', logicalType: 'timestamp-millis' }
const USER_ID = annotated('string', { regex: 'user-[1-9][0-9]' })
const PRODUCT_ID = annotated('string', { regex: 'product-[1-4][0-9]' })

/** The types by field name. The first field is the key. */
const FIELDS = {
  orders: {
    order_id: counted('order-', 1),
    user_id: USER_ID,
    product_id: PRODUCT_ID,
    quantity: between(1, 6),
    total: money(5, 500),
    ordered_at: NOW,
  },
  users: {
    user_id: counted('user-', 10, 100),
    country: oneOf('BR', 'DE', 'IN', 'JP', 'KE', 'US'),
    plan: oneOf('free', 'free', 'plus', 'business'),
    updated_at: NOW,
  },
  pageviews: {
    user_id: USER_ID,
    path: annotated('string', { regex: '/(cart|search|products/product-[1-4][0-9])' }),
    device: oneOf('phone', 'tablet', 'desktop'),
    duration_ms: between(200, 30_000),
    viewed_at: NOW,
  },
  product: {
    product_id: counted('product-', 10, 50),
    category: oneOf('books', 'garden', 'kitchen', 'toys'),
    price: money(5, 100),
    in_stock: annotated('boolean', { odds: 0.9 }),
  },
  ratings: { product_id: PRODUCT_ID, user_id: USER_ID, score: between(1, 6), rated_at: NOW },
}

type Quickstart = keyof typeof FIELDS

export const QUICKSTARTS = Object.keys(FIELDS) as Quickstart[]

export function quickstartOf(name: Quickstart): { readonly text: string; readonly keyField: string } {
  const fields = Object.entries(FIELDS[name]).map(([field, type]) => ({ name: field, type }))
  const text = JSON.stringify({ type: 'record', namespace: 'sluice.datagen', name, fields })
  return { text, keyField: fields[0]?.name ?? '' }
}
