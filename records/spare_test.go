package records

import (
	"reflect"
	"testing"
)

// TestChangesOfPartitionsSurviveReusedMemory has ISRs of all lengths, alone and beside other fields.
func TestChangesOfPartitionsSurviveReusedMemory(t *testing.T) {
	spare := make([]PartitionChange, 30)
	for round := range 3 {
		var want []Record
		b := NewBatchBuilder(0, 1, 1000)
		for i := range 40 {
			r := NewPartitionChange(UUID{1, byte(i)}, int32(1000*i))
			r.ISR = make([]int32, i)
			for j := range r.ISR {
				r.ISR[j] = int32(j<<20 - 1)
			}
			if (i+round)%3 == 0 {
				r.Leader, r.Replicas = 7, []int32{7}
			}
			if err := b.Add(r, int16(round)); err != nil {
				t.Fatal(err)
			}
			want = append(want, r)
		}
		if got, err := b.Batch().DecodeUsing(spare); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: the records differ: %v", round, err)
		}
	}
}
