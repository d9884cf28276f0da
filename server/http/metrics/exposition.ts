// Builds the text format of Prometheus (exposition format 0.0.4). Each metric family is written once with all of its
// samples, because Prometheus rejects repeated families.
//
//   # HELP varve_log_syncs_total Syncs of the log.
//   # TYPE varve_log_syncs_total counter
//   varve_log_syncs_total 17

type Labels = Readonly<Record<string, string | number>>

export interface Sample {
  readonly labels: Labels
  readonly value: number
}

interface Distribution {
  readonly labels?: Labels
  readonly sum: number
  readonly count: number
}

interface Summary extends Distribution {
  /** Quantile → value. */
  readonly quantiles: readonly (readonly [number, number])[]
}

export interface Histogram extends Distribution {
  /** Upper bound → number of observations at or below it. The bucket +Inf is added automatically. */
  readonly buckets: readonly (readonly [number, number])[]
}

type Value = number | readonly Sample[]

export class Exposition {
  readonly #lines: string[] = []
  readonly #common: Labels

  /** Every sample gets the `common` labels. */
  constructor(common: Labels = {}) {
    this.#common = common
  }

  /** A value that only increases. Its name ends in _total. */
  counter(name: string, help: string, value: Value): void {
    this.#family(name, 'counter', help)
    this.#samples(name, value)
  }

  gauge(name: string, help: string, value: Value): void {
    this.#family(name, 'gauge', help)
    this.#samples(name, value)
  }

  summary(name: string, help: string, summaries: readonly Summary[]): void {
    this.#family(name, 'summary', help)
    for (const { labels = {}, quantiles, sum, count } of summaries) {
      for (const [share, value] of quantiles) this.#sample(name, { ...labels, quantile: share }, value)
      this.#sample(`${name}_sum`, labels, sum)
      this.#sample(`${name}_count`, labels, count)
    }
  }

  histogram(name: string, help: string, histograms: readonly Histogram[]): void {
    this.#family(name, 'histogram', help)
    for (const { labels = {}, buckets, sum, count } of histograms) {
      for (const [bound, value] of buckets) this.#sample(`${name}_bucket`, { ...labels, le: bound }, value)
      this.#sample(`${name}_bucket`, { ...labels, le: '+Inf' }, count)
      this.#sample(`${name}_sum`, labels, sum)
      this.#sample(`${name}_count`, labels, count)
    }
  }

  get text(): string {
    return `${this.#lines.join('\n')}\n`
  }

  #family(name: string, type: string, help: string): void {
    this.#lines.push(
      `# HELP ${name} ${help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')}`,
      `# TYPE ${name} ${type}`
    )
  }

  #samples(name: string, value: Value): void {
    if (typeof value === 'number') this.#sample(name, {}, value)
    else for (const sample of value) this.#sample(name, sample.labels, sample.value)
  }

  #sample(name: string, labels: Labels, value: number): void {
    this.#lines.push(`${name}${labelText({ ...labels, ...this.#common })} ${numberText(value)}`)
  }
}

function labelText(labels: Labels): string {
  const parts = Object.entries(labels).map(([name, value]) => `${name}="${escaped(String(value))}"`)
  return parts.length === 0 ? '' : `{${parts.join(',')}}`
}

const escaped = (text: string): string => text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')

const numberText = (value: number): string =>
  value === Number.POSITIVE_INFINITY ? '+Inf' : value === Number.NEGATIVE_INFINITY ? '-Inf' : String(value)
