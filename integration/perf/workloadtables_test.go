package perf

// This file prints the results of BenchmarkWorkloads as Markdown tables.

import "fmt"

// printComparison prints the table for one other system. Each ratio divides two figures of the same run, and the cells
// have the median and the range of all runs.
func printComparison(rows []workload, other string, theirRuns, ourRuns []runResults) {
	fmt.Printf("\n| workload | %[1]s | %[2]s | times as fast | CPU, %[1]s, µs | CPU, %[2]s, µs | times the CPU |"+
		" p99, %[1]s, ms | p99, %[2]s, ms |\n", other, systems[0].name)
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- | --- |")

	for _, w := range rows {
		var theirValues, ourValues, speedups, theirCPU, ourCPU, cpuRatios, theirP99, ourP99 figures
		for run := range ourRuns {
			theirs, haveTheirs := theirRuns[run][w.name]
			ours, haveOurs := ourRuns[run][w.name]
			if !haveTheirs || !haveOurs {
				continue
			}

			theirValues = append(theirValues, theirs.value)
			ourValues = append(ourValues, ours.value)
			if w.latency != nil {
				speedups = append(speedups, theirs.value/ours.value)
				continue
			}
			speedups = append(speedups, ours.value/theirs.value)
			theirCPU = append(theirCPU, theirs.cpu.Seconds()*1e6)
			ourCPU = append(ourCPU, ours.cpu.Seconds()*1e6)
			cpuRatios = append(cpuRatios, ours.cpu.Seconds()/theirs.cpu.Seconds())
			theirP99 = append(theirP99, theirs.p99.Seconds()*1000)
			ourP99 = append(ourP99, ours.p99.Seconds()*1000)
		}
		fmt.Printf("| %s | %v | %v | %v | %v | %v | %v | %v | %v |\n",
			w.name, theirValues, ourValues, speedups, theirCPU, ourCPU, cpuRatios, theirP99, ourP99)
	}
}

// printGrowth prints the rates of each system at two sizes. Each ratio divides two figures of the same run.
func printGrowth(rows []workload, runs map[subject][]runResults, small, large int) {
	fmt.Printf("\n| workload | system | %[1]s topics | %[2]s topics | share of the rate | p99 at %[1]s, ms | p99 at %[2]s, ms |\n",
		rounded(float64(small)), rounded(float64(large)))
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- |")

	for _, w := range rows {
		for _, s := range systems {
			var smallRates, largeRates, shares, smallP99, largeP99 figures
			for run := range *runsFlag {
				before, haveBefore := runs[subject{s.name, small}][run][w.name]
				after, haveAfter := runs[subject{s.name, large}][run][w.name]
				if !haveBefore || !haveAfter || w.latency != nil {
					continue
				}
				smallRates = append(smallRates, before.value)
				largeRates = append(largeRates, after.value)
				shares = append(shares, after.value/before.value)
				smallP99 = append(smallP99, before.p99.Seconds()*1000)
				largeP99 = append(largeP99, after.p99.Seconds()*1000)
			}
			if len(shares) > 0 {
				fmt.Printf("| %s | %s | %v | %v | %v | %v | %v |\n", w.name, s.name, smallRates, largeRates, shares, smallP99, largeP99)
			}
		}
	}
}
