/** The only import of `prom-client`. It is deprecated, but its successor needs Node.js 22. */
export { Counter, collectDefaultMetrics, Gauge, Histogram, type Metric, Registry } from 'prom-client'
