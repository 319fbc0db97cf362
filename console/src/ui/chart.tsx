/** A live chart over time, on uPlot. */
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

export interface Line {
  label: string;
  /** The CSS variable with its colour. */
  color: string;
}

/** A time in seconds, and a value for each line. */
export interface Point {
  time: number;
  values: (number | null)[];
}

interface Props {
  lines: Line[];
  points: Point[];
  format: (value: number | null) => string;
}

const HEIGHT = 190;
const SPAN_SECONDS_MIN = 60;

export function Chart({ lines, points, format }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>();
  useEffect(() => {
    const element = host.current;
    if (!element) return undefined;
    const chart = new uPlot(options(element, lines, format), [[], ...lines.map(() => [])], element);
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    plot.current = chart;
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [lines, format]);
  useEffect(() => {
    const series = lines.map((_, index) => points.map((point) => point.values[index] ?? null));
    plot.current?.setData([points.map((point) => point.time), ...series]);
  }, [lines, points]);
  return <div class="chart" ref={host} />;
}

function options(element: HTMLElement, lines: Line[], format: Props["format"]): uPlot.Options {
  // Colours are read at each draw, so that they follow the system's colour scheme.
  const color =
    (name: string, alpha = "") =>
    () =>
      getComputedStyle(element).getPropertyValue(name).trim() + alpha;
  const axis = { stroke: color("--faint"), font: "11px Inter, system-ui", ticks: { show: false } };
  const clock = (time: number) => new Date(time * 1000).toLocaleTimeString("en-GB");
  const latest = (chart: uPlot, series: number) => chart.data[series]?.at(-1) ?? null;
  return {
    width: element.clientWidth,
    height: HEIGHT,
    cursor: { y: false, drag: { x: false, y: false } },
    scales: {
      x: {
        range: (_, first: number | null, last: number | null) => {
          const end = last ?? Date.now() / 1000;
          return [Math.min(first ?? end, end - SPAN_SECONDS_MIN), end];
        },
      },
      y: { range: (_, __, most) => [0, (most || 1) * 1.15] },
    },
    axes: [
      { ...axis, size: 28, space: 90, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      { ...axis, size: 58, grid: { stroke: color("--line"), width: 1 }, values: (_, ticks) => ticks.map(format) },
    ],
    series: [
      { label: "at", value: (_, time, __, index) => (index === null ? "now" : clock(time)) },
      ...lines.map((line): uPlot.Series => ({
        label: line.label,
        stroke: color(line.color),
        fill: color(line.color, "1a"),
        width: 1.75,
        // A value between two gaps has no line.
        points: { show: true, size: 3, width: 0, fill: color(line.color), filter: isolated },
        value: (chart, value, series, index) => format(index === null ? latest(chart, series) : value),
      })),
    ],
  };
}

function isolated(chart: uPlot, series: number): number[] {
  const has = (index: number) => typeof chart.data[series]?.[index] === "number";
  return Array.from(chart.data[0], (_, index) => index).filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}
