#include "textflag.h"

// Go's runtime reads both clocks through a pointer to the kernel's clock_gettime. This puts a wrapper there.
TEXT ·installTestClock(SB), NOSPLIT, $0
	MOVQ runtime·vdsoClockgettimeSym(SB), AX
	MOVQ AX, ·testClockReal(SB)
	LEAQ clockGettime<>(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET

// As for a C function, DI has the id of the clock, and SI points to the result.
TEXT clockGettime<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ  ·testClockReal(SB), AX
	TESTL DI, DI                  // 0: CLOCK_REALTIME
	JEQ   wall
	JMP   AX

wall:
	PUSHQ SI
	CALL  AX
	POPQ  SI
	MOVQ  ·testClockAhead(SB), CX
	MOVQ  (CX), CX
	ADDQ  CX, (SI)                // the seconds
	RET
