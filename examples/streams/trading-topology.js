// Ticks become one-minute candles. A signal is raised when a candle closes on the other side of its moving average.
import { defineTopic, StreamsBuilder, serializers, stores, windows } from 'sluice/streams'

// The key is the symbol.
const topic = (name) => defineTopic(name, { key: serializers.string, value: serializers.json() })
export const ticks = topic('ticks')
export const candles = topic('candles')
export const signals = topic('signals')

const AVERAGE_LENGTH = 3
const trends = stores.keyValue('trends')

// Ticks may arrive out of order, so their own times decide which opens and which closes the candle.
function addTick(_symbol, { price, size, timeMs }, candle) {
  if (candle.volume === 0)
    return {
      open: price,
      high: price,
      low: price,
      close: price,
      volume: size,
      firstMs: timeMs,
      lastMs: timeMs,
    }
  if (timeMs < candle.firstMs) Object.assign(candle, { open: price, firstMs: timeMs })
  if (timeMs >= candle.lastMs) Object.assign(candle, { close: price, lastMs: timeMs })
  candle.high = Math.max(candle.high, price)
  candle.low = Math.min(candle.low, price)
  candle.volume += size
  return candle
}

function crossings(context) {
  const store = context.store(trends)
  return {
    process({ key: symbol, value: { close } }) {
      const previous = store.get(symbol) ?? { closes: [], action: null }
      const closes = [...previous.closes, close].slice(-AVERAGE_LENGTH)
      const average = closes.reduce((sum, price) => sum + price) / closes.length
      const isDecided = closes.length === AVERAGE_LENGTH && close !== average
      const action = isDecided ? (close > average ? 'buy' : 'sell') : previous.action
      store.put(symbol, { closes, action })
      if (action !== previous.action) context.forward({ key: symbol, value: { action, price: close } })
    },
  }
}

export function tradingTopology() {
  const builder = new StreamsBuilder()
  const closed = builder
    .stream(ticks, { timestamp: ({ value }) => value.timeMs })
    .nonNull()
    .groupByKey()
    .windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 5_000 }))
    .aggregate(() => ({ volume: 0 }), addTick, { name: 'candles' })
    .suppress({ until: 'window-closes', name: 'open-candles' })
    .toStream()
    .map(({ key, startMs }, { open, high, low, close, volume }) => [
      key,
      { startMs, open, high, low, close, volume },
    ])
  closed.to(candles)
  closed.process(crossings, { stores: [trends] }).to(signals)
  return builder.build()
}
