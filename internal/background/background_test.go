package background

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestAGoroutineEndsBeforeItsDirectoryIsRemoved(t *testing.T) {
	err := errors.New("the goroutine did not finish")
	synctest.Test(t, func(t *testing.T) {
		Go(t, func(ctx context.Context) {
			dir := t.TempDir()
			<-ctx.Done()
			time.Sleep(time.Second)
			_, err = os.Stat(dir)
		})
		synctest.Wait()
	})
	if err != nil {
		t.Error(err)
	}
}

func TestStopCancelsAndWaits(t *testing.T) {
	ended := false
	stop := Go(t, func(ctx context.Context) {
		<-ctx.Done()
		ended = true
	})
	if stop(); !ended {
		t.Error("stop returned before the goroutine ended")
	}
}
